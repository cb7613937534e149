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
	"github.com/meros-project/meros/offer"
)

var writeHostRootFixture = flag.String("write-host-root-fixture", "", "write the records of TestStored_HostRoot to this new file")

func jobWithHostRoot(root string) launcher.Task {
	reader := timedJob("reader", "1s")
	reader.Task.Volumes = []offer.Volume{{ContainerPath: "d", HostPath: "/srv/a/data", HostRoot: root}}
	reader.Task.Command.URIs = []offer.URI{{Value: "file:///srv/a/input", HostRoot: root}}
	return reader
}

// The fixture has a held job whose mount and URI are confined to a directory.
func TestStored_HostRoot(t *testing.T) {
	t.Parallel()
	reader := jobWithHostRoot("/srv/a")
	reader.Held = true
	if *writeHostRootFixture != "" {
		st := store.InCluster()
		x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{})
		require.NoError(t, x.submit(0, reader))
		x.Run(10 * time.Second)
		writeRecords(x, st, *writeHostRootFixture)
	}
	x := openRecords(t, "testdata/store-host-root.json")
	x.admin(0, queue.Admin{Op: queue.Release, ID: "reader"})
	require.NoError(t, x.wait(0, "reader").Err())
	ran := x.runs("reader")[0].Task
	require.Equal(t, reader.Task.Volumes, ran.Volumes)
	require.Equal(t, reader.Task.Command.URIs, ran.Command.URIs)
}

// The policy decides HostRoot, and may have changed before a submission is repeated.
func TestSubmit_ARepeatMayHaveAnotherHostRoot(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"", "/srv"} {
		x := newFleet(t, 1, launcher.Config{Store: store.InCluster()}, frameworktest.Config{})
		require.NoError(t, x.submit(0, jobWithHostRoot(first)))
		require.NoError(t, x.submit(0, jobWithHostRoot("/srv/a")))
		require.NoError(t, x.wait(0, "reader").Err())
		require.NoError(t, x.submit(0, jobWithHostRoot("/srv/a")), "after it has succeeded")
		require.Len(t, x.runs("reader"), 1)

		other := jobWithHostRoot("/srv/a")
		other.Task.Volumes[0].HostPath = "/srv/a/other"
		require.ErrorIs(t, x.submit(0, other), launcher.ErrIDReused)
	}
}
