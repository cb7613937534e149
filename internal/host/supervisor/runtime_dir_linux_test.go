package supervisor

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

// openIn starts a runner, as a slave that is started or started again does, with a folder for what goes into memory.
func (b *bench) openIn(memory string, known ...string) {
	require.NoError(b.t, b.r.Close())
	b.r = New(Config{Dir: b.runtime, Memory: memory, Isolation: chainOf(process.Config{})})
	b.events = make(chan isolation.Event, 100)
	require.NoError(b.t, b.r.Open(known, func(ev isolation.Event) { b.events <- ev }))
}

func namesIn(t *testing.T, dir string) []string {
	entries, err := os.ReadDir(dir)
	if !os.IsNotExist(err) {
		require.NoError(t, err)
	}
	names := []string{}
	for _, e := range entries {
		if e.Name() != diskLink {
			names = append(names, e.Name())
		}
	}
	return names
}

func TestFilesOfContainersAreInMemoryAndOutliveTheSlaveThere(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	memory := filepath.Join(b.base, "above", "memory")
	b.openIn(memory)
	b.r.Start(b.spec("a", "exec sleep 1000"), false)
	pid := b.started("a")
	require.Equal(t, []string{dirName("a")}, namesIn(t, memory))
	require.Empty(t, namesIn(t, b.runtime))

	b.openIn(memory, "a")
	b.r.Start(b.spec("a", "exec sleep 1000"), true)
	require.Equal(t, pid, b.started("a"), "it was not started again")
	b.r.Kill("a", true)
	require.Equal(t, offer.Exit{Signal: 9}, b.exited("a").Exit)
	b.r.Forget("a")
	require.NoError(t, b.r.Close())
	require.NoDirExists(t, filepath.Dir(memory), "nothing is left when no container is")
}

func TestAContainerThatASlaveDoesNotKnowIsEndedWhereverItsFilesAre(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	memory := filepath.Join(b.base, "memory")
	b.r.Start(b.spec("on-disk", "exec sleep 1000"), false)
	b.started("on-disk")
	b.openIn(memory, "on-disk")
	b.r.Start(b.spec("in-memory", "exec sleep 1000"), false)
	b.started("in-memory")
	dirs := []string{b.r.dir("on-disk"), b.r.dir("in-memory")}
	require.Equal(t, []string{b.runtime, memory}, []string{filepath.Dir(dirs[0]), filepath.Dir(dirs[1])})
	b.openIn(memory)
	for _, dir := range dirs {
		testenv.Eventually(t, "its files are gone", func() bool { _, err := os.Lstat(dir); return os.IsNotExist(err) })
		require.Zero(t, proctree.KillMarked(mark(dir)), "nothing of it runs")
	}
}

func TestAContainerStaysWhereItsFilesAre(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	memory := filepath.Join(b.base, "memory")
	b.r.Start(b.spec("a", "exec sleep 1000"), false)
	pid := b.started("a")
	b.openIn(memory, "a")
	b.r.Start(b.spec("a", "exec sleep 1000"), true)
	require.Equal(t, pid, b.started("a"))
	require.Empty(t, namesIn(t, memory))
	b.r.Kill("a", true)
	b.exited("a")
}

func TestAContainerWithALargeSpecOrNoRoomInMemoryHasItsFilesOnDisk(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	memory := filepath.Join(b.base, "memory")
	b.openIn(memory)
	spec := b.spec("a", "true")
	spec.Environment = []offer.Variable{{Name: "LARGE", Value: string(bytes.Repeat([]byte{'x'}, maxBytesInMemory))}}
	b.r.Start(spec, false)
	b.started("a")
	require.True(t, b.exited("a").Exit.Success())
	require.Equal(t, filepath.Join(b.runtime, dirName("a")), b.r.dir("a"))

	testenv.Root(t)
	small := filepath.Join(b.base, "small")
	require.NoError(t, os.Mkdir(small, 0o711))
	require.NoError(t, unix.Mount("meros-test", small, "tmpfs", 0, "size=1m"))
	t.Cleanup(func() { require.NoError(t, unix.Unmount(small, unix.MNT_DETACH)) })
	b.openIn(filepath.Join(small, "memory"), "a")
	b.r.Start(b.spec("b", "true"), false)
	b.started("b")
	require.True(t, b.exited("b").Exit.Success())
	require.Equal(t, filepath.Join(b.runtime, dirName("b")), b.r.dir("b"))
}

func TestADiskThatIsFullDoesNotChangeHowATaskHasEnded(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	b := newBench(t)
	disk := filepath.Join(b.base, "disk")
	require.NoError(t, os.Mkdir(disk, 0o711))
	require.NoError(t, unix.Mount("meros-test", disk, "tmpfs", 0, "size=1m"))
	t.Cleanup(func() { require.NoError(t, unix.Unmount(disk, unix.MNT_DETACH)) })
	b.runtime = filepath.Join(disk, "run")
	b.restart()
	page := os.Getpagesize()
	exitLine, err := encodeRecord(exitKind, exitReport{})
	require.NoError(t, err)
	for _, tied := range []bool{false, true} {
		end := 0
		for _, id := range []string{"a", "b"} {
			spec := b.spec(id, "while [ ! -e stop ]; do sleep 0.01; done")
			spec.Tied = tied
			pad := 0
			if id == "b" { // so that how it ends would be written across the end of what the file takes of the disk
				pad = 2*page - len(exitLine)/2 - end%page
			}
			spec.Environment = append(spec.Environment, offer.Variable{Name: "PAD", Value: string(bytes.Repeat([]byte{'x'}, pad))})
			b.r.Start(spec, false)
			b.started(id)
			text, err := os.ReadFile(runPath(b.r.dir(id)))
			require.NoError(t, err)
			order, rest, _ := bytes.Cut(text, []byte{'\n'})
			end = len(bytes.TrimRight(order, " ")) + 1 + len(rest)
			if id == "b" {
				require.Less(t, page-end%page, len(exitLine))
				filler, err := os.Create(filepath.Join(disk, "filler"))
				require.NoError(t, err)
				for err == nil {
					_, err = filler.Write(make([]byte, page))
				}
				require.ErrorIs(t, err, unix.ENOSPC)
				require.NoError(t, filler.Close())
			}
			require.NoError(t, os.WriteFile(filepath.Join(spec.Sandbox, "stop"), nil, 0o644))
			ev := b.exited(id)
			require.True(t, ev.Known, ev.Message)
			require.True(t, ev.Exit.Success(), ev.Exit.String())
			require.NoError(t, os.Remove(filepath.Join(spec.Sandbox, "stop")))
			b.r.Forget(id)
			testenv.Eventually(t, "its files are removed", func() bool { _, err := os.Lstat(b.r.dir(id)); return os.IsNotExist(err) })
		}
		require.NoError(t, os.Remove(filepath.Join(disk, "filler")))
	}
}

func TestAppendExitOnAFullDisk(t *testing.T) {
	testenv.Root(t)
	page, disk := os.Getpagesize(), t.TempDir()
	require.NoError(t, unix.Mount("meros-test", disk, "tmpfs", 0, fmt.Sprint("size=", 2*page)))
	t.Cleanup(func() { require.NoError(t, unix.Unmount(disk, unix.MNT_DETACH)) })
	filler := filepath.Join(disk, "filler")
	require.NoError(t, os.WriteFile(filler, make([]byte, page), 0o600))
	require.NoError(t, writeLaunchRecord(disk, &launchRecord{}))

	var rep exitReport
	require.NoError(t, appendExit(disk, exitReport{Failed: "no such program: " + strings.Repeat("é", page)}))
	require.NoError(t, readRecord(disk, exitKind, &rep))
	require.Regexp(t, `^no such program: é+\.\.\.$`, rep.Failed)

	// No room is left in the file's block, as on a copy-on-write file system.
	require.NoError(t, os.WriteFile(runPath(disk), []byte(strings.Repeat(" ", page-10)+"\n"), 0o600))
	synctest.Test(t, func(t *testing.T) {
		require.ErrorIs(t, appendExit(disk, exitReport{}), unix.ENOSPC, "it does not wait for ever")
		require.NoError(t, os.Truncate(runPath(disk), int64(page-9)))
		time.AfterFunc(fullDiskTimeout/2, func() { _ = os.Remove(filler) })
		require.NoError(t, appendExit(disk, exitReport{Exit: offer.Exit{Code: 7}}))
	})
	require.NoError(t, readRecord(disk, exitKind, &rep))
	require.Equal(t, offer.Exit{Code: 7}, rep.Exit)
}

func TestADirectoryInMemoryGoesWhenItsOwnerIsGoneAndNothingOfItRuns(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	above := filepath.Join(b.base, "memory")
	disk := b.runtime
	left := func(name string) (memory string, pid int) {
		b.runtime = filepath.Join(b.base, "disk-"+name)
		memory = filepath.Join(above, name)
		b.openIn(memory)
		b.r.Start(b.spec(name, "exec sleep 1000"), false)
		return memory, b.started(name)
	}
	ended, pid := left("ended")
	first, err := proctree.Identify(pid)
	require.NoError(t, err)
	running, _ := left("running")
	stays, _ := left("stays")
	require.NoError(t, b.r.Close())
	for _, name := range []string{"ended", "running"} {
		require.NoError(t, os.RemoveAll(filepath.Join(b.base, "disk-"+name)))
	}
	require.NoError(t, first.Signal(9))
	testenv.Eventually(t, "it has ended", func() bool { return !first.Alive() })
	endedDir := filepath.Join(ended, dirName("ended"))
	testenv.Eventually(t, "its end is recorded", func() bool { return readRecord(endedDir, exitKind, new(exitReport)) == nil })
	b.runtime = disk
	b.openIn(filepath.Join(above, "mine"))
	require.DirExists(t, endedDir, "its owner may only have stopped, in another mount namespace")
	long := time.Now().Add(-keepOwnerless)
	for _, dir := range []string{endedDir, filepath.Join(running, dirName("running"))} {
		require.NoError(t, os.Chtimes(runPath(dir), long, long))
	}
	b.openIn(filepath.Join(above, "mine"))
	require.NoDirExists(t, ended)
	require.Len(t, namesIn(t, running), 1)
	require.Len(t, namesIn(t, stays), 1)
	for _, memory := range []string{running, stays} { // their owners come back, and know nothing
		b.runtime = filepath.Join(b.base, "disk-"+filepath.Base(memory))
		b.openIn(memory)
		testenv.Eventually(t, "it is ended", func() bool { return len(namesIn(t, memory)) == 0 })
	}
}

func TestADirectoryInMemoryIsOnlyUsedWhereItIsOneAndNobodyElseCanChangeIt(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	base := t.TempDir()
	first, second := filepath.Join(base, "first"), filepath.Join(base, "second")
	for _, dir := range []string{first, second} {
		require.NoError(t, os.Mkdir(dir, 0o777))
	}
	bases := []string{first, second}
	require.Empty(t, memoryDir(bases, "x"), "neither is in memory")

	for _, dir := range bases {
		require.NoError(t, unix.Mount("meros-test", dir, "tmpfs", 0, "size=32m,mode=1777"))
		t.Cleanup(func() { require.NoError(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	}
	dir := memoryDir(bases, "x")
	require.Equal(t, filepath.Join(first, memoryParent, "x"), dir)
	require.Equal(t, dir, memoryDir(bases, "x"))

	require.NoError(t, os.MkdirAll(filepath.Join(second, memoryParent, "y"), 0o711))
	require.Equal(t, filepath.Join(second, memoryParent, "y"), memoryDir(bases, "y"), "where there is one already")

	above := filepath.Dir(dir)
	require.NoError(t, os.Chmod(above, 0o777))
	require.Equal(t, filepath.Join(second, memoryParent, "x"), memoryDir(bases, "x"), "not where others may write")
	require.NoError(t, os.Chmod(above, 0o711))
	require.NoError(t, os.Chown(above, 65534, 65534))
	require.Equal(t, filepath.Join(second, memoryParent, "x"), memoryDir(bases, "x"), "nor where another user may")
	require.NoError(t, os.Remove(above))
	require.NoError(t, os.Symlink(second, above))
	require.Equal(t, filepath.Join(second, memoryParent, "x"), memoryDir(bases, "x"), "nor where a link leads")
	require.NoError(t, unix.Mount("", second, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	require.Empty(t, memoryDir(bases, "z"), "nor where nothing can be made")
}

func TestMemoryDir_OfARunningSlaveIsKept(t *testing.T) {
	t.Parallel()
	b, neighbor := newBench(t), newBench(t)
	memory := filepath.Join(b.base, "memory", "a")
	b.openIn(memory)
	require.NoError(t, os.RemoveAll(b.runtime)) // as seen from another mount namespace
	neighbor.openIn(filepath.Join(b.base, "memory", "b"))
	require.DirExists(t, memory)
}

func TestFormerMemory_OnlyKnownContainersAreTakenOver(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	shared := filepath.Join(b.base, "shared")
	b.openIn(shared)
	pids := map[string]int{}
	for _, id := range []string{"own", "foreign"} {
		b.r.Start(b.spec(id, "exec sleep 1000"), false)
		pids[id] = b.started(id)
	}
	takeOverAndKill := func(id string) {
		b.r.Start(b.spec(id, "exec sleep 1000"), true)
		require.Equal(t, pids[id], b.started(id))
		b.r.Kill(id, false)
		require.Equal(t, offer.Exit{Signal: 15}, b.exited(id).Exit)
		b.r.Forget(id)
	}

	require.NoError(t, b.r.Close())
	b.r = New(Config{Dir: b.runtime, Memory: filepath.Join(b.base, "new"), FormerMemory: shared, Isolation: chainOf(process.Config{})})
	require.NoError(t, b.r.Open([]string{"own"}, func(ev isolation.Event) { b.events <- ev }))
	takeOverAndKill("own")
	b.openIn(shared, "foreign")
	takeOverAndKill("foreign")
}
