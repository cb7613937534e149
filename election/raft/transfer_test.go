package raft

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTransfer_LeadsOnWhileTheSuccessorLags(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		old, term := w.leader(w.nodes...)
		time.Sleep(time.Second)
		successor := w.others(old)[0]
		release := successor.disk.hang()
		_, err := propose(term, "a")
		require.NoError(t, err)

		transferred := make(chan error, 1)
		go func() { transferred <- old.Transfer(t.Context(), successor.nodeID) }()
		time.Sleep(200 * time.Millisecond)
		_, err = propose(term, "b")
		release()
		require.NoError(t, err)

		require.NoError(t, <-transferred)
		<-term.Done()
		next, _ := w.leader(w.nodes...)
		require.Equal(t, successor.nodeID, next.nodeID)
		w.close()
	})
}
