package launcher_test

import (
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

func groupArray(a launcher.Array) launcher.Request {
	tasks := []launcher.Task{timedJob("head", "1m"), timedJob("worker", "100h")}
	return launcher.Request{Groups: []launcher.Group{{ID: "g", EndWithFirst: true, Array: &a, Tasks: tasks}}}
}

func TestGroupArray_ThroughTakeovers(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 2, launcher.Config{Store: store.InCluster()}, frameworktest.Config{})
	request := groupArray(launcher.Array{Indices: "2,5,7", Parallel: 1})
	require.NoError(t, x.call(1, request).err)
	x.Run(10 * time.Second)
	require.Equal(t, map[job.State]int{job.Running: 1, job.Waiting: 2}, x.inspect(0, "g").Children)
	require.Equal(t, []string{"head_5", "worker_5"}, x.inspect(0, "g_5").Members)
	require.NoError(t, x.call(0, launcher.Request{Cancel: "g_7"}).err)
	x.restart(0)
	x.Run(time.Minute)
	require.ErrorIs(t, x.submit(0, timedJob("worker_7", "1s")), launcher.ErrIDReused, "a retry needs the ID")
	x.restart(1)
	require.Regexp(t, "^1 of 3 members did not succeed", x.wait(0, "g").Message)

	x.admin(0, queue.Admin{Op: queue.Retry, ID: "g"})
	result := x.wait(0, "g")
	require.NoError(t, result.Err())
	workers := x.runs("worker")
	require.Len(t, workers, 3)
	for i, index := range []string{"2", "5", "7"} {
		require.EqualValues(t, "worker_"+index, workers[i].Task.ID)
		require.Contains(t, workers[i].Task.Command.Environment, offer.Variable{Name: "MEROS_ARRAY_INDEX", Value: index})
	}
	require.NoError(t, x.call(0, request).err, "the same content")
	require.ErrorIs(t, x.call(0, groupArray(launcher.Array{Indices: "2,5", Parallel: 1})).err, launcher.ErrIDReused)
}

func TestGroupArray_ChecksTaskIDs(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 1, launcher.Config{Store: store.InCluster()}, frameworktest.Config{})
	require.NoError(t, x.submit(0, timedJob("worker_1", "100h")))
	require.NoError(t, x.call(0, groupArray(launcher.Array{Last: 1})).err)
	require.Contains(t, x.wait(0, "g").Message, `"worker_1" of its next member is in use`)

	g := groupArray(launcher.Array{Last: 1}).Groups[0]
	g.Tasks[1].Set = strings.Repeat("s", offer.MaxID)
	require.ErrorContains(t, launchercore.ValidateGroup(&g, launcher.Config{}.Core), "Group.Tasks[1].Set")
}

var writeGroupArrayFixture = flag.String("write-group-array-fixture", "", "write the records of TestGroupArray_StoredFormat to this new file")

func TestGroupArray_StoredFormat(t *testing.T) {
	t.Parallel()
	request := groupArray(launcher.Array{Indices: "2,5"})
	request.Groups[0].Held = true
	request.Groups[0].Limit = &launcher.Limit{Key: "k", Running: 1}
	if *writeGroupArrayFixture != "" {
		st := store.InCluster()
		x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
		require.NoError(t, x.call(0, request).err)
		x.Run(10 * time.Second)
		writeRecords(x, st, *writeGroupArrayFixture)
	}
	x := openRecords(t, "testdata/store-group-array.json")
	require.NoError(t, x.call(0, request).err, "the same content")
	x.admin(0, queue.Admin{Op: queue.Release, ID: "g"})
	x.Run(10 * time.Second)
	require.Equal(t, job.ReasonLimit, x.inspect(0, "g_5").Reason)
	result := x.wait(0, "g")
	require.NoError(t, result.Err())
	require.Len(t, x.runs("worker"), 2)
}
