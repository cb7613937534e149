package launcher_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/internal/launcherdriver"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim/driven"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// The saved state is older than what slaves run. The other guarantees of Continue are tested through
// package controller.
func TestContinue_HoldsAndAdoptsAfterARestore(t *testing.T) {
	require.Equal(t, []string{"launching moved.3 s-2 3", "launching done s-1 1", "changed moved.3 s-2 3", "ended done s-1 1!", "launching pinned s-2 1"},
		outcomesAfterARestore(t, 0))
}

// Statuses beyond those that a session holds are delivered again later, but count as reports at once.
func TestContinue_AdoptsMoreThanASessionHolds(t *testing.T) {
	testenv.Integration(t) // slow
	require.Equal(t, []string{"launching moved.3 s-2 3", "launching done s-1 1", "launching pinned s-2 1"}, outcomesAfterARestore(t, 20_000))
}

// outcomesAfterARestore has so many other tasks report first.
func outcomesAfterARestore(t *testing.T, others int) []string {
	saved := func(id offer.TaskID, slave offer.SlaveID) launchercore.Saved {
		return launchercore.Saved{Task: &launcher.Task{Slave: slave, Task: offer.Task{ID: id, Resources: resource.Must("cpus:1"), Command: &offer.Command{Value: "true"}}}}
	}
	var seen []string
	l, err := launcher.New(launcher.Config{
		Load: func(l *launcher.Launcher, _ *framework.Session, done func(error)) {
			driver := launcherdriver.Of(l)
			moved := saved("moved", "")
			moved.At, moved.Statuses = []launcher.Placed{{Task: "moved", Attempt: 1, Slave: "s-1"}}, []offer.Status{{State: offer.Running}}
			require.ErrorContains(t, driver.Restore(moved), "only after Continue")
			require.NoError(t, driver.Continue(3))
			for _, s := range []launchercore.Saved{moved, saved("done", ""), saved("pinned", "s-2")} {
				require.NoError(t, driver.Restore(s))
			}
			done(nil)
		},
		OnOutcomes: func(_ *launcher.Launcher, outcomes []launcher.Outcome, done func(error)) {
			for _, o := range outcomes {
				if o.Kind == launcher.Stranger {
					continue
				}
				seen = append(seen, fmt.Sprintf("%s %s %s %d%s", o.Kind, o.Placed.Task, o.Placed.Slave, o.Progress.Attempts, o.Status.Data))
			}
			done(nil)
		}})
	require.NoError(t, err)
	d, err := driven.New(t.Context(), framework.Config{Name: "f"}, l)
	require.NoError(t, err)
	type timer struct {
		at time.Time
		do func() error
	}
	now, timers := time.Unix(1e9, 0), []timer(nil)
	d.Bind(func(message.Message) {})
	d.BindClock(func() time.Time { return now }, func(d time.Duration, do func() error) { timers = append(timers, timer{now.Add(d), do}) })
	deliver := func(m message.Message, then time.Duration) {
		_, _, err := d.Handle(m)
		require.NoError(t, err)
		for end := now.Add(then); now.Before(end); now = now.Add(10 * time.Millisecond) {
			if i := slices.IndexFunc(timers, func(x timer) bool { return !x.at.After(now) }); i >= 0 {
				do := timers[i].do
				timers = slices.Delete(timers, i, i+1)
				require.NoError(t, do())
			}
		}
	}
	offers := &message.Offers{Offers: []offer.Offer{{ID: "o-1", SlaveID: "s-1", Role: "*", Resources: resource.Must("cpus:9")},
		{ID: "o-2", SlaveID: "s-2", Role: "*", Resources: resource.Must("cpus:1")}}}

	deliver(&message.Subscribed{ID: "f-1", Reign: 1 << 20}, time.Second)
	deliver(offers, 10*time.Second)
	for i := range others {
		deliver(&message.Update{Status: &offer.Status{TaskID: offer.TaskID(fmt.Sprint("other", i)), SlaveID: "s-1", State: offer.Running}}, 0)
	}
	deliver(&message.Update{Status: &offer.Status{TaskID: "moved.3", SlaveID: "s-2", State: offer.Running}}, time.Second)
	require.Empty(t, seen)
	deliver(&message.Update{Status: &offer.Status{TaskID: "done", SlaveID: "s-1", State: offer.Finished, UUID: offer.UUID{1}, Data: []byte("!")}}, 10*time.Second)
	deliver(offers, time.Second)
	return seen
}
