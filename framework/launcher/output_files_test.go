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
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/offer"
)

var writeReplacesFixture = flag.String("write-replaces-fixture", "", "write the records of TestOutputFiles_StoredFormat to this new file")

// outputModes releases a held job, requeues it once, and returns how each attempt has opened its output.
func outputModes(x *fleet, id string) (modes []string) {
	x.admin(0, queue.Admin{Op: queue.Release, ID: id})
	x.Until(time.Minute, func() bool { return len(x.runs(id)) == 1 })
	x.admin(0, queue.Admin{Op: queue.Requeue, ID: id})
	x.Until(time.Minute, func() bool { return len(x.runs(id)) == 2 })
	for _, run := range x.runs(id) {
		modes = append(modes, run.Task.Command.Arguments[2])
	}
	return modes
}

func heldWithOutput(p launcher.Process) launcher.Task {
	task := timedJob("files", "1h")
	task.Held, task.Process = true, &p
	return task
}

func TestOutputFiles_Modes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		process launcher.Process
		array   *launcher.Array
		want    []string
	}{
		"Default":        {launcher.Process{Stdout: "out"}, nil, []string{jobvars.Truncate, jobvars.Replace}},
		"Append":         {launcher.Process{Stdout: "out", Append: true}, nil, []string{jobvars.Append, jobvars.Append}},
		"Member":         {launcher.Process{Stdout: "%a"}, &launcher.Array{Indices: "2"}, []string{jobvars.Truncate, jobvars.Replace}},
		"MembersShareIt": {launcher.Process{Stdout: "%A"}, &launcher.Array{Indices: "2"}, []string{jobvars.Append, jobvars.Append}},
	} {
		x := newFleet(t, 1, launcher.Config{Store: store.InCluster()}, frameworktest.Config{})
		task := heldWithOutput(c.process)
		task.Array = c.array
		require.NoError(t, x.submit(0, task))
		require.Equal(t, c.want, outputModes(x, "files"), name)
	}
}

func TestOutputFiles_StoredFormat(t *testing.T) {
	t.Parallel()
	task := heldWithOutput(launcher.Process{Stdout: "out"})
	if *writeReplacesFixture != "" {
		st := store.InCluster()
		x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
		require.NoError(t, x.submit(0, task))
		x.Run(10 * time.Second)
		writeRecords(x, st, *writeReplacesFixture)
	}
	x := openRecords(t, "testdata/store-replaces-output.json")
	require.NoError(t, x.submit(0, task), "the same content")
	require.Equal(t, []string{jobvars.Truncate, jobvars.Replace}, outputModes(x, "files"))
}

// The job of this fixture was stored when every retry appended.
func TestOutputFiles_AnEarlierJobAppends(t *testing.T) {
	t.Parallel()
	x := openRecords(t, "testdata/store-v5.json")
	task := heldWithOutput(launcher.Process{Directory: "/shared", Stdout: "%j.out"})
	task.Task.Command.Value = "1s"
	task.Task.Warning = &offer.TimeWarning{Signal: offer.Signal{Number: 10}, Before: time.Minute}
	require.NoError(t, x.submit(0, task), "the same content")
	require.Equal(t, []string{jobvars.Truncate, jobvars.Append}, outputModes(x, "files"))
}
