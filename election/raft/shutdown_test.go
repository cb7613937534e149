package raft

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStop_WaitsForNobodyWhoHasStopped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		leader, term := w.leader(w.nodes...)
		time.Sleep(time.Second)
		for _, m := range w.others(leader) {
			m.stop()
			w.net.rejected.Store([2]string{leader.addr, m.addr}, true)
		}
		go propose(term, "never committed")
		synctest.Wait()

		began := time.Now()
		leader.stop()
		require.Less(t, time.Since(began), 100*time.Millisecond)
	})
}

// One voter has stopped, and the other answers later than a probe waits.
func TestStop_WaitsForASlowVoter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, 3)
		leader, term := w.leader(w.nodes...)
		time.Sleep(time.Second)
		stopped, slow := w.others(leader)[0], w.others(leader)[1]
		stopped.stop()
		w.net.rejected.Store([2]string{leader.addr, stopped.addr}, true)
		goesOn := make(chan struct{})
		w.net.tamper(func(p []byte) []byte {
			<-goesOn
			return p
		})
		time.AfterFunc(leader.cfg.HeartbeatTimeout/3, func() { close(goesOn) })
		committed := make(chan error, 1)
		go func() {
			_, err := propose(term, "a")
			committed <- err
		}()
		seemStopped := make(chan bool, 1)
		go func() { seemStopped <- leader.othersHaveStopped(t.Context()) }()
		synctest.Wait()

		leader.stop()
		require.NoError(t, <-committed)
		require.False(t, <-seemStopped)
		slow.stop()
	})
}
