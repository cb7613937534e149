package sched

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestWholeSlaveWait(t *testing.T) {
	for load, waits := range map[float64]bool{0.15: false, 0.45: false, 1: true} {
		wait, err := WholeSlaveWait(t.Context(), 1, load)
		require.NoError(t, err)
		assert.Equal(t, waits, wait > time.Second, "mean wait %v at load %v", wait, load)
	}
}
