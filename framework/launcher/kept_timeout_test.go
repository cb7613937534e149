package launcher_test

import (
	"flag"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
)

var writeTimeoutFixture = flag.String("write-timeout-fixture", "", "write the records of TestUpdate_ShowsEnforcedTimeout to this new file")

// Of three members, the first runs into its old limit, the second is requeued and the third has waited.
func TestUpdate_ShowsEnforcedTimeout(t *testing.T) {
	t.Parallel()
	const before, after = 5 * time.Minute, time.Hour
	shown := func(x *fleet) (limits []time.Duration) {
		for _, id := range []string{"a_0", "a_1", "a_2"} {
			limits = append(limits, time.Duration(x.inspect(0, id).Timeout))
		}
		return limits
	}
	st := store.InCluster()
	x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
	array := timedJob("a", "10m")
	array.Array = &launcher.Array{Last: 2, Parallel: 2}
	array.Task.MaxCompletion = before
	require.NoError(t, x.submit(0, array))
	x.Run(10 * time.Second)
	for _, limit := range []time.Duration{0, after} {
		x.admin(0, queue.Admin{Op: queue.Update, ID: "a", Update: &job.Update{Timeout: new(job.Duration(limit))}})
	}
	x.restart(0)
	require.Equal(t, []time.Duration{before, before, after}, shown(x))

	x.admin(0, queue.Admin{Op: queue.Requeue, ID: "a_1"})
	x.wait(0, "a")
	require.Equal(t, job.ReasonTimeLimit, x.inspect(0, "a_0").Reason)
	require.Equal(t, job.Succeeded, x.inspect(0, "a_1").State)
	require.Equal(t, []time.Duration{before, after, after}, shown(x))

	if *writeTimeoutFixture != "" {
		writeRecords(x, st, *writeTimeoutFixture)
	}
	require.Equal(t, []time.Duration{before, after, after}, shown(openRecords(t, "testdata/store-kept-timeout.json")))
}
