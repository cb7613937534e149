package launcher_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

// snapshot returns a store with a copy of the launcher's records.
func snapshot(t *testing.T, x *fleet, from store.Store) store.Store {
	var changes []store.Change
	from.List("launcher/", func(entries []store.Entry, err error) {
		require.NoError(t, err)
		for _, e := range entries {
			changes = append(changes, store.Change{Key: e.Key, Value: e.Value})
		}
	})
	x.Until(time.Second, func() bool { return changes != nil })
	saved := store.Memory()
	_, err := store.Commit(t.Context(), saved, changes...)
	require.NoError(t, err)
	return saved
}

func TestDurable_RolledBackStoreAdoptsWhatSlavesReport(t *testing.T) {
	t.Parallel()
	st := store.InCluster()
	x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
	retried := timedJob("retried", "10m")
	require.NoError(t, x.submit(0, timedJob("gate", "20s"), timedJob("blocked", "10m", "gate"), timedJob("ends", "1m", "gate"), timedJob("unwanted", "10m", "gate"), retried))
	x.Run(5 * time.Second)
	saved := snapshot(t, x, st)
	x.DrainSlave(x.runs("retried")[0].Slave, time.Second)
	require.NoError(t, x.submit(0, timedJob("lost", "10m"), timedJob("lost-and-ended", "2m")))
	x.Run(50 * time.Second)
	before := len(x.f[0].Processes())
	require.Len(t, x.runs("retried"), 2)

	x.cfg = launcher.Config{Store: saved, Paused: true}
	x.restart(0)
	x.Run(time.Minute)
	require.False(t, x.call(0, launcher.Request{Lookup: "gate"}).Done, "its end was rolled back")
	require.NoError(t, x.call(0, launcher.Request{Cancel: "unwanted"}).err)
	require.Len(t, x.f[0].Processes(), before)

	require.NoError(t, x.call(0, launcher.Request{Resume: true}).err)
	x.Run(2 * time.Minute)
	require.NoError(t, x.submit(0, timedJob("lost", "10m"), timedJob("lost-and-ended", "2m")))
	for _, id := range []string{"gate", "blocked", "ends", "retried", "lost", "lost-and-ended"} {
		require.NoError(t, x.wait(0, id).Err())
	}
	var again []string
	for _, p := range x.f[0].Processes()[before:] {
		again = append(again, p.Task.Name)
	}
	require.Equal(t, "gate", strings.Join(again, " "), "only the job that slaves have forgotten runs again")
	require.Equal(t, offer.Killed, x.wait(0, "unwanted").State)
	unwanted := x.runs("unwanted")[0]
	require.Less(t, unwanted.Ended.Sub(unwanted.Began), 5*time.Minute)
}

func TestDurable_ResumeWorksOnStandByAndOutlivesTakeover(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 2, launcher.Config{Paused: true}, frameworktest.Config{})
	require.NoError(t, x.submit(1, timedJob("a", "1s")))
	x.Run(time.Minute)
	require.Empty(t, x.runs("a"))
	require.NoError(t, x.call(1, launcher.Request{Resume: true}).err)
	require.NoError(t, x.wait(1, "a").Err())
	x.f[0].Kill()
	require.NoError(t, x.submit(1, timedJob("b", "1s")))
	require.NoError(t, x.wait(1, "b").Err())
}
