package raft

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHCLogger_AvoidsReservedKeys(t *testing.T) {
	var line strings.Builder
	newHCLogger(slog.New(slog.NewJSONHandler(&line, nil))).Warn("failed to contact", "server-id", "level", "time", 5)
	require.Contains(t, line.String(), `"server-id":"level","raft_time":5}`)
}
