package raft

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	hraft "github.com/hashicorp/raft"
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

func TestTransfer_AwaitsALateRequestToStand(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		old, _ := w.leader(w.nodes...)
		time.Sleep(time.Second)
		const timeoutNow, delay = 3, 8 * time.Second // the library's type of message
		w.net.tamper(func(p []byte) []byte {
			if bytes.HasPrefix(p, []byte{timeoutNow}) && bytes.Contains(p, []byte("ProtocolVersion")) {
				time.Sleep(delay)
			}
			return p
		})
		successor, began := w.others(old)[0], time.Now()
		require.NoError(t, old.Transfer(t.Context(), successor.nodeID))
		require.Greater(t, time.Since(began), delay)
		w.net.tamper(nil)
		next, _ := w.leader(w.nodes...)
		require.Same(t, successor, next)
		w.close()
	})
}

func TestTransfer_FailsIfTheSuccessorIsCutOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		old, _ := w.leader(w.nodes...)
		time.Sleep(time.Second)
		successor, began := w.others(old)[0], time.Now()
		w.net.set(true, addrs(old), addrs(successor))
		require.Error(t, old.Transfer(t.Context(), successor.nodeID))
		require.Less(t, time.Since(began), maxTransferWait, "the failure of the request ends the wait")
		w.close()
	})
}

// The successor is dead, or dies just then. Writes wait at most, and the reign goes on
// (hashicorp/raft#696).
func TestTransfer_FailuresRefuseNoWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		defer w.close()
		leader, term := w.leader(w.nodes...)
		time.Sleep(time.Second)
		dead := w.others(leader)[0]
		w.net.set(true, addrs(leader), addrs(dead))

		for range 4 {
			transferred := make(chan error, 1)
			go func() { transferred <- leader.Transfer(t.Context(), dead.nodeID) }()
			synctest.Wait()
			began := time.Now()
			_, err := propose(term, "x")
			require.NoError(t, err)
			require.Less(t, time.Since(began), 2*time.Second)
			require.ErrorContains(t, <-transferred, "does not answer")
		}
	})
}

// The request of a failed transfer arrives after a repeat has succeeded.
func TestTransfer_LateRequestSparesTheNewLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		defer w.close()
		old, _ := w.leader(w.nodes...)
		successor := w.others(old)[0]
		require.NoError(t, old.Transfer(t.Context(), successor.self().ID))
		_, term := w.leader(successor)

		id, address := hraft.ServerID(successor.nodeID), hraft.ServerAddress(successor.addr)
		require.NoError(t, old.transport.TimeoutNow(id, address, newStandRequest(), new(hraft.TimeoutNowResponse)))
		synctest.Wait()
		_, err := propose(term, "x")
		require.NoError(t, err)
	})
}

// No probe is answered in time, as over slow links. The dead voter's log is as long as the other's.
func TestResign_PassesOverASilentVoter(t *testing.T) {
	t.Parallel()
	for dead := range 2 {
		synctest.Test(t, func(t *testing.T) {
			w := newTestCluster(t, 3)
			defer w.close()
			leader, term := w.leader(w.nodes...)
			time.Sleep(time.Second)
			w.others(leader)[dead].crash()
			time.Sleep(2 * leader.cfg.unresponsiveAfter())

			w.net.tamper(func(p []byte) []byte {
				time.Sleep(leader.cfg.HeartbeatTimeout / 8)
				return p
			})
			require.Empty(t, leader.probeVoters(t.Context()))
			require.NoError(t, term.Resign(t.Context()))
			w.net.tamper(nil)
			w.leader(w.others(leader)[1-dead])
		})
	}
}
