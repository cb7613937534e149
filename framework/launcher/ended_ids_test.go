package launcher_test

import (
	"flag"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/store"
)

var writeIDsFixture = flag.String("write-ids-fixture", "", "write the records of TestStored_RememberedIDs to this new file")

// runAndPushOut runs the job "paid", and then another whose record takes its place.
func runAndPushOut(t *testing.T, instances int, st store.Store) *fleet {
	x := newFleet(t, instances, launcher.Config{Store: st, KeepCount: 1}, frameworktest.Config{})
	for _, id := range []string{"paid", "next"} {
		require.NoError(t, x.submit(0, timedJob(id, "1s")))
		require.NoError(t, x.wait(0, id).Err())
	}
	x.Run(time.Second)
	return x
}

func TestIDs_RunOnceOnEveryInstance(t *testing.T) {
	t.Parallel()
	for i := range 2 {
		x := runAndPushOut(t, 2, nil)
		require.NoError(t, x.submit(i, timedJob("paid", "1s")))
		require.ErrorIs(t, x.submit(i, timedJob("paid", "2s")), launcher.ErrIDReused)
		err := x.call(i, launcher.Request{Wait: "paid"}).err
		require.ErrorIs(t, err, launcher.ErrResultExpired)
		require.ErrorIs(t, err, launcher.ErrUnknownTask)
		require.NotErrorIs(t, x.call(i, launcher.Request{Wait: "other"}).err, launcher.ErrResultExpired)
		require.Len(t, x.runs("paid"), 1)

		require.NoError(t, x.call(i, launcher.Request{Forget: "paid"}).err)
		require.NoError(t, x.submit(i, timedJob("paid", "1s")))
		require.NoError(t, x.wait(i, "paid").Err())
		require.Len(t, x.runs("paid"), 2)
	}
}

// The fixture has the hash of "paid", and the record of a held job with a generated ID.
func TestStored_RememberedIDs(t *testing.T) {
	t.Parallel()
	if *writeIDsFixture != "" {
		st := store.InCluster()
		x := runAndPushOut(t, 1, st)
		random := timedJob("random", "1s")
		random.Held = true
		x.l[0].SendWithRandomID(random)
		x.Run(time.Second)
		writeRecords(x, st, *writeIDsFixture)
	}
	x := openRecords(t, "testdata/store-ids.json")
	require.NoError(t, x.submit(0, timedJob("paid", "1s")))
	require.ErrorIs(t, x.submit(0, timedJob("paid", "2s")), launcher.ErrIDReused)
	require.ErrorIs(t, x.call(0, launcher.Request{Wait: "paid"}).err, launcher.ErrResultExpired)

	x.admin(0, queue.Admin{Op: queue.Release, ID: "random"})
	require.NoError(t, x.wait(0, "random").Err())
	x.cfg.KeepCount = 1
	x.restart(0)
	require.NoError(t, x.submit(0, timedJob("last", "1s")))
	x.Run(5 * time.Minute)
	require.ErrorIs(t, x.call(0, launcher.Request{Wait: "next"}).err, launcher.ErrResultExpired)
	err := x.call(0, launcher.Request{Wait: "random"}).err
	require.ErrorIs(t, err, launcher.ErrUnknownTask)
	require.NotErrorIs(t, err, launcher.ErrResultExpired)
}

func TestDurable_RefusesCallsThatDoNotWait(t *testing.T) {
	t.Parallel()
	l, err := launcher.New(launcher.Config{Store: store.Memory()})
	require.NoError(t, err)
	group := launcher.Group{ID: "g", Tasks: []launcher.Task{timedJob("a", "1s")}}
	require.Regexp(t, `Submit .*use Enqueue, or Send`, l.Submit(timedJob("a", "1s")))
	require.Regexp(t, `SubmitGroup .*use Call .*or Send`, l.SubmitGroup(group))
	require.Regexp(t, `Kill .*use Cancel, or Send`, l.Kill("a", nil))
}
