//go:build integration && linux

package hardcluster

import (
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLab_SurvivesAClientThatLeaves(t *testing.T) {
	ctx, stop := untilInterrupted()
	defer stop()
	client, answer, err := os.Pipe()
	require.NoError(t, err)
	defer answer.Close()
	require.NoError(t, client.Close())

	_, err = answer.WriteString("checked")
	require.ErrorIs(t, err, syscall.EPIPE)
	require.Never(t, func() bool { return ctx.Err() != nil }, 200*time.Millisecond, 10*time.Millisecond)
}
