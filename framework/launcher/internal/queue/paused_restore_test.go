package queue

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The entry is as meros snapshot restore --pause-batch first wrote it.
func TestLoad_PausedRestoreFixture(t *testing.T) {
	w := newWorld(t)
	w.store[leadershipKey] = []byte(`{"Epoch":1,"Paused":true}`)
	for range 2 {
		w.lead()
		w.settle()
		require.True(t, w.q.hold.paused)
	}
}
