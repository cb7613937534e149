package launcher_test

import (
	"encoding/json"
	"flag"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A gang is requeued, and then ends with its first member, each just before a takeover.
func TestControl_GangThroughTakeovers(t *testing.T) {
	t.Parallel()
	x := newFleet(t, 2, launcher.Config{Store: store.InCluster()}, frameworktest.Config{})
	g := launcher.Group{ID: "g", EndWithFirst: true, Tasks: []launcher.Task{timedJob("head", "1m"), timedJob("worker", "100h")}}
	g.Tasks[0].Task.Labels = []resource.Label{{Key: "k", Value: "v"}}
	require.NoError(t, x.call(0, launcher.Request{Groups: []launcher.Group{g}}).err)
	x.Run(10 * time.Second)
	x.admin(1, queue.Admin{Op: queue.Requeue, ID: "g"})
	x.restart(0)
	x.Run(time.Minute)
	x.restart(1)
	r := x.wait(0, "g")
	require.NoError(t, r.Err())
	require.Equal(t, []any{2, "ended with the first member"}, []any{r.Attempts, r.Members[1].Message})
	require.Equal(t, "v", x.inspect(0, "g").Labels["k"])
	require.NoError(t, x.call(0, launcher.Request{Groups: []launcher.Group{g}}).err, "the same content")
}

var writeControlFixture = flag.String("write-control-fixture", "", "write the records of TestControl_StoredFormat to this new file")

func TestControl_StoredFormat(t *testing.T) {
	t.Parallel()
	array, rescue, files := timedJob("array", "1s"), timedJob("rescue", "1s"), timedJob("files", "1s")
	array.Array, array.Held = &launcher.Array{Indices: "2,5"}, true
	rescue.AfterAny, rescue.AfterFailure = []string{"array"}, []string{"files"}
	files.Held, files.Process = true, &launcher.Process{Directory: "/shared", Stdout: "%j.out"}
	files.Task.Warning = &offer.TimeWarning{Signal: offer.Signal{Number: 10}, Before: time.Minute}
	if *writeControlFixture != "" {
		st := store.InCluster()
		x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
		require.NoError(t, x.submit(0, array, rescue, files))
		x.admin(0, queue.Admin{Op: queue.Update, ID: "array", Update: &job.Update{Priority: new(4), Timeout: new(job.Duration(time.Hour))}})
		writeRecords(x, st, *writeControlFixture)
	}
	x := openRecords(t, "testdata/store-v5.json")
	require.NoError(t, x.submit(0, array, rescue, files), "the same content")
	member := x.inspect(0, "array_5")
	require.Equal(t, []any{job.ReasonHeld, 4, job.Duration(time.Hour)}, []any{member.Reason, member.Priority, member.Timeout})
	require.Equal(t, "/shared", x.inspect(0, "files").Directory)
	x.admin(0, queue.Admin{Op: queue.Release, ID: "array"})
	require.NoError(t, x.call(0, launcher.Request{Cancel: "files"}).err)
	require.NoError(t, x.wait(0, "rescue").Err())
	require.Len(t, x.runs("array"), 2)
}

var writeGangFixture = flag.String("write-gang-fixture", "", "write the records of TestControl_StoredGang to this new file")

// The fixture has a gang as sbatch submits it, which was held and requeued, and one that waits for its end.
func TestControl_StoredGang(t *testing.T) {
	t.Parallel()
	spec := offer.Variable{Name: "MEROS_SLURM_SPEC", Value: `{"Tasks":[2,1],"CPUs":[2,1],"Output":"%j.out","Umask":18,"Masters":["127.0.0.1:5050"]}`}
	head := timedJob("head", "1m")
	head.Task.Command.Environment = append(head.Task.Command.Environment, spec)
	head.Task.Labels = []resource.Label{{Key: "slurm.size", Value: "2 3 3 64"}, {Key: "slurm.user", Value: "ada"}}
	request := launcher.Request{Groups: []launcher.Group{
		{ID: "g", EndWithFirst: true, Tasks: []launcher.Task{head, timedJob("worker", "100h")}},
		{ID: "next", AfterAny: []string{"g"}, Held: true, Tasks: []launcher.Task{timedJob("n1", "1s"), timedJob("n2", "1s")}}}}
	if *writeGangFixture != "" {
		st := store.InCluster()
		x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
		require.NoError(t, x.call(0, request).err)
		x.Run(10 * time.Second)
		x.admin(0, queue.Admin{Op: queue.Hold, ID: "g"})
		x.admin(0, queue.Admin{Op: queue.Requeue, ID: "g"})
		x.Run(10 * time.Second)
		writeRecords(x, st, *writeGangFixture)
	}
	x := openRecords(t, "testdata/store-v5-gang.json")
	require.NoError(t, x.call(0, request).err, "the same content")
	g := x.inspect(0, "g")
	require.Equal(t, []any{job.ReasonHeld, "2 3 3 64", "ada"}, []any{g.Reason, g.Labels["slurm.size"], g.Labels["slurm.user"]})
	require.True(t, x.inspect(0, "next").Held)
	x.admin(0, queue.Admin{Op: queue.Release, ID: "next"})
	x.admin(0, queue.Admin{Op: queue.Release, ID: "g"})
	require.NoError(t, x.wait(0, "next").Err())
	r := x.wait(0, "g")
	require.Equal(t, []any{2, "ended with the first member"}, []any{r.Attempts, r.Members[1].Message})
	require.Contains(t, x.runs("head")[0].Task.Command.Environment, spec)
}

func writeRecords(x *fleet, st store.Store, path string) {
	st.List("launcher/", func(entries []store.Entry, _ error) {
		all := map[string][]byte{}
		for _, e := range entries {
			all[e.Key] = e.Value
		}
		text, _ := json.MarshalIndent(all, "", " ")
		require.NoError(x.t, os.WriteFile(path, append(text, '\n'), 0o644))
	})
	x.Run(time.Second)
}

func openRecords(t *testing.T, path string) *fleet {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	var entries map[string][]byte
	require.NoError(t, json.Unmarshal(text, &entries))
	st := store.Memory()
	for key, value := range entries {
		_, err = store.Commit(t.Context(), st, store.Change{Key: key, Value: value})
		require.NoError(t, err)
	}
	return newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
}
