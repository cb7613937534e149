package raft

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A peer that is away fills no log.
func TestLogger_RepeatedWarnings(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	l := newHCLogger(slog.New(slog.NewTextHandler(&out, nil)))
	for port := range 100 {
		l.Warn("connection refused", "from", port)
		l.Error("failed to heartbeat to", "peer", "m-1", "error", "refused")
		l.Error("failed to heartbeat to", "peer", "m-2", "error", "refused")
		l.Info("entering follower state")
	}
	require.Equal(t, maxRepeats, strings.Count(out.String(), "connection refused"))
	require.Equal(t, 1, strings.Count(out.String(), "peer=m-1"))
	require.Equal(t, 1, strings.Count(out.String(), "peer=m-2"))
	require.Equal(t, maxRepeats, strings.Count(out.String(), "entering follower state"))
}
