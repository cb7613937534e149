package raft

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// Two unfinished replacements would leave three voters of five, of which two could commit.
func TestReplace_WaitsForAnInterruptedReplacement(t *testing.T) {
	t.Parallel()
	for _, interrupted := range []string{"after the removal", "before the promotion"} {
		synctest.Test(t, func(t *testing.T) {
			ctx := t.Context()
			w := newTestCluster(t, 5)
			leader, term := w.leader(w.nodes...)
			_, err := propose(term, "a")
			require.NoError(t, err)
			w.settle("a", w.nodes...)
			listed, followers := addrs(w.nodes...), w.others(leader)
			wipe := func(m *master) *master {
				m.stop()
				empty := w.start(m.addr, t.TempDir(), newMemDisk(), joins)
				w.nodes = append(w.others(m), empty)
				return empty
			}
			first, second := wipe(followers[0]), wipe(followers[1])
			require.NoError(t, leader.Remove(ctx, followers[0].nodeID))
			if interrupted == "before the promotion" {
				require.NoError(t, leader.AddNonVoter(ctx, first.self()))
			}

			require.ErrorContains(t, leader.Replace(ctx, second.self(), listed), first.addr+" has no vote", interrupted)
			require.Equal(t, 4, leader.countVoters())

			first = wipe(first) // a second loss must not block its own replacement
			require.NoError(t, leader.Replace(ctx, first.self(), listed))
			require.NoError(t, leader.Replace(ctx, second.self(), listed))
			require.Equal(t, 5, leader.countVoters())
			w.settle("a", w.nodes...)
			w.close()
		})
	}
}
