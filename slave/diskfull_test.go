package slave

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/volumes"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// The disk has 100 MiB, of which each sandbox takes 20.
func TestLaunchDeletesOldestEndedSandboxesUntilItFits(t *testing.T) {
	t.Parallel()
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	dir := workDir(t)
	tasks := filepath.Join(dir, "slaves/s-1/frameworks/f-1/tasks")
	s := startSlave(t, Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network, Isolators: []string{"process"}, Leave: true,
		MinFreeDisk: -1}, func(s *Slave) { // or the self-check would make room too
		s.collector.usage = func(string) (float64, error) { return 0, nil }
		s.collector.space = func(string) workdir.Space {
			return workdir.Space{Total: 100 << 20, Free: uint64(100-20*len(globbed(tasks+"/*"))) << 20}
		}
	})
	<-s.Ready()
	m.send(launch(sized(command("running", "exec sleep 1000"), "disk:1")))
	m.state("running", offer.Running)
	run := func(id offer.TaskID, resources string) {
		m.send(launch(sized(command(id, "true"), resources)))
		m.state(id, offer.Running)
		m.state(id, offer.Finished)
	}
	for i, id := range []offer.TaskID{"old", "middle", "young"} {
		run(id, "disk:1")
		at := time.Now().Add(time.Duration(i-10) * time.Minute)
		for _, file := range []string{"stdout", "stderr", ""} {
			require.NoError(t, os.Chtimes(filepath.Join(tasks, string(id), file), at, at))
		}
	}
	require.Len(t, globbed(tasks+"/*"), 4)
	run("large", "disk:50")
	require.Equal(t, []string{tasks + "/large", tasks + "/running", tasks + "/young"}, globbed(tasks+"/*"))
	s.stop()
}

// A trashSlave has a disk of 40 MiB with a headroom of 8. Its one entry takes 12, and each
// sandbox 10.
type trashSlave struct {
	*Slave
	dir      string
	problems []slavecore.SetProblem
}

func newTrashSlave(t *testing.T, sandboxes ...string) *trashSlave {
	l := newStillLife(t)
	x := &trashSlave{Slave: l.Slave, dir: l.workDir.Path}
	x.cfg.DiskHeadroom, x.cfg.MinFreeDisk = 0.2, -1
	x.report = func(events ...slavecore.Event) { x.problems = append(x.problems, events[0].(slavecore.SetProblem)) }
	x.volumes, x.fileStore = volumes.New(x.volumesEnv()), x.openFileStore()
	t.Cleanup(x.fileStore.Stop)
	close(x.collector.recovered)
	x.collector.space = func(string) workdir.Space {
		used := uint64(12*len(x.entries())+10*len(l.left())) << 20
		return workdir.Space{Total: 40 << 20, Used: used, Free: 40<<20 - min(used, 40<<20)}
	}

	volume := resource.Resources{{Name: resource.Disk, Scalar: resource.Units(12), Reservations: []resource.Reservation{{Role: "db"}},
		Volume: &resource.Volume{ID: "v"}}}
	x.volumes.Apply(volume, nil)
	require.NoError(t, os.WriteFile(x.dir+"/volumes/roles/db/v/file", []byte("data"), 0o600))
	x.volumes.Apply(nil, volume)
	for i, name := range sandboxes {
		path := l.sandbox("s-1/frameworks/f-1/tasks/"+name, time.Duration(len(sandboxes)-i)*time.Minute)
		if strings.HasPrefix(name, "running") {
			x.live.add(&isolation.Spec{Container: name, Sandbox: path})
		} else {
			require.NoError(t, os.WriteFile(path+"/data", bytes.Repeat([]byte("x"), 10<<20), 0o600))
		}
	}
	return x
}

func (x *trashSlave) entries() []string { return globbed(x.dir + "/volumes/*/*/data") }

func (x *trashSlave) sandboxNames() (names []string) {
	for _, path := range globbed(x.dir + "/slaves/s-1/frameworks/f-1/tasks/*") {
		names = append(names, filepath.Base(path))
	}
	return names
}

func TestTrash_GoesAfterEndedSandboxes(t *testing.T) {
	t.Parallel()
	x := newTrashSlave(t, "old", "running", "young")
	x.volumes.PurgeForSpace(t.Context(), 0)
	require.Len(t, x.entries(), 1)
	require.Equal(t, []string{"running", "young"}, x.sandboxNames())

	x.makeRoom(t.Context(), spaceNeed{bytes: 20 << 20, urgent: true})
	require.Empty(t, x.entries())
	require.Equal(t, []string{"running"}, x.sandboxNames())
}

func TestTrash_IsNamedWhenALaunchFitsOnlyWithIt(t *testing.T) {
	t.Parallel()
	x := newTrashSlave(t, "ended", "running")
	launch := func(disk string) {
		x.makeRoomToLaunch(t.Context(), &isolation.Spec{Container: "c", Resources: resource.Must("disk:" + disk)})
	}

	launch("16")
	require.Equal(t, []string{"running"}, x.sandboxNames())
	launch("36")
	require.Empty(t, x.problems, "one fits, and the other would not fit without the trash either")

	launch("28")
	require.Len(t, x.entries(), 1)
	require.NoError(t, (&sandboxes{s: x.Slave}).Cleanup(t.Context(), "c"))
	require.Len(t, x.problems, 2)
	require.Contains(t, x.problems[0].Problem.Advice, "meros volumes --trash")
	require.True(t, x.problems[1].Event)
}

// A task without disk wants 21 MiB free. The ended sandbox would add 10 MiB, and the trash 12.
func TestTrash_LaunchWithoutDiskDeletesNoSandboxInVain(t *testing.T) {
	t.Parallel()
	for free, kept := range map[uint64]bool{10: true, 15: false} {
		x := newTrashSlave(t, "ended")
		x.collector.space = func(string) workdir.Space {
			return workdir.Space{Total: 40 << 20, Used: (40 - free) << 20, Free: free << 20}
		}

		synctest.Test(t, func(t *testing.T) { x.makeRoomToLaunch(t.Context(), &isolation.Spec{Container: "c"}) })
		require.Equal(t, kept, slices.Contains(x.sandboxNames(), "ended"), "%d MiB are free", free)
		require.Len(t, x.entries(), 1)
		require.Empty(t, x.problems, "the task was promised no space")
	}
}

// The entry is nearly empty, but counts at its declared size until it is measured.
func TestTrash_UnmeasuredEntryDoesNotHideSandboxes(t *testing.T) {
	t.Parallel()
	x := newTrashSlave(t, "ended")
	x.collector.space = func(string) workdir.Space {
		used := uint64(10*len(x.sandboxNames())) << 20
		return workdir.Space{Total: 40 << 20, Used: used, Free: 40<<20 - used}
	}

	x.makeRoomToLaunch(t.Context(), &isolation.Spec{Container: "c", Resources: resource.Must("disk:35")})
	require.Empty(t, x.sandboxNames())
}

func TestTrash_GoesFirstIfSandboxesCannotSaveIt(t *testing.T) {
	t.Parallel()
	x := newTrashSlave(t, "ended", "running")
	synctest.Test(t, func(t *testing.T) { x.makeRoom(t.Context(), spaceNeed{bytes: 19 << 20}) })
	require.Empty(t, x.entries())
	require.Equal(t, []string{"ended", "running"}, x.sandboxNames())
}

func TestTrash_WaitsForASandboxThatIsBeingErased(t *testing.T) {
	t.Parallel()
	x := newTrashSlave(t, "ended")
	erased := x.deletedSandboxes() + "/1"
	require.NoError(t, os.Mkdir(x.deletedSandboxes(), 0o700))
	require.NoError(t, os.Rename(x.endedSandboxes(t.Context())[0], erased))
	x.collector.space = func(string) workdir.Space {
		free := uint64(12-10*len(globbed(erased))) << 20
		return workdir.Space{Total: 40 << 20, Used: 40<<20 - free, Free: free}
	}

	x.volumes.PurgeForSpace(t.Context(), 0)
	require.Len(t, x.entries(), 1)
	require.NoDirExists(t, erased)
}
