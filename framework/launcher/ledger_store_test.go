package launcher_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
)

// A hangingStore holds a commit back while hangs is set.
type hangingStore struct {
	store.Store
	hangs  bool
	resume func()
}

func (s *hangingStore) Commit(changes []store.Change, done func(uint64, error)) {
	s.resume = func() { s.Store.Commit(changes, done) }
	if !s.hangs {
		s.resume()
	}
}

// countEnds returns an OnOutcomes that counts the tasks which have ended.
func countEnds(ends *int) func(*launcher.Launcher, []launcher.Outcome, func(error)) {
	return func(_ *launcher.Launcher, outcomes []launcher.Outcome, done func(error)) {
		for _, o := range outcomes {
			if o.Kind == launcher.Ended {
				*ends++
			}
		}
		done(nil)
	}
}

func TestLedger_CallbackDoesNotRunAheadOfTheStore(t *testing.T) {
	t.Parallel()
	ends := 0
	st := &hangingStore{Store: store.InCluster()}
	x := newFleet(t, 1, launcher.Config{Store: st, OnOutcomes: countEnds(&ends)}, frameworktest.Config{Slaves: 1})
	store.Bind(st.Store, x.f[0].Session())
	require.NoError(t, x.submit(0, timedJob("a", "10s"), timedJob("b", "10.03s"), timedJob("c", "10.06s")))
	x.Until(time.Minute, func() bool { return x.Running() == 3 })

	st.hangs = true
	x.Run(15 * time.Second)
	require.Equal(t, 1, ends)

	st.hangs = false
	st.resume()
	x.Run(time.Second)
	require.Equal(t, 3, ends)
}

func TestLedger_FailedLeaderReportsNoOutcomes(t *testing.T) {
	t.Parallel()
	ends := 0
	x := newFleet(t, 1, launcher.Config{OnOutcomes: countEnds(&ends)}, frameworktest.Config{})
	require.NoError(t, x.submit(0, timedJob("a", "10s")))
	x.Run(5 * time.Second)
	require.Equal(t, 1, x.Running())

	x.l[0].CloseLeader()
	x.Run(10 * time.Second)
	require.Zero(t, ends)

	x.restart(0)
	require.NoError(t, x.wait(0, "a").Err())
	require.Equal(t, 1, ends)
}
