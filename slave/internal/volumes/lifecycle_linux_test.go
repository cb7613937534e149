package volumes

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/workdir"
)

func TestDir_StaysInItsRole(t *testing.T) {
	x := newTrashTest(t)
	for _, bad := range [][2]string{{"db", ""}, {"db", "."}, {"db", ".."}, {"db", "a/b"}, {"db", `a\b`}, {".", "v"}, {"..", "v"}} {
		_, err := x.dirOf(bad[0], bad[1])
		require.ErrorContains(t, err, "is not a file name", "%q", bad)
	}

	dir, err := x.dirOf("team/db", "v")
	require.NoError(t, err)
	require.Equal(t, x.env.WorkDir()+"/volumes/roles/team%2Fdb/v", dir)
}

func TestApply_CreatesOpenVolumesInClosedRoles(t *testing.T) {
	x := newTrashTest(t)
	free, _ := volumeOf("db", "v", 1)
	_, missing := volumeOf("db", "missing", 1)
	x.Apply(slices.Concat(free, x.volume), slices.Concat(free, missing))

	x.requireContents("live")
	require.EqualValues(t, 0o777, permissionsOf(t, x.dir))
	require.EqualValues(t, 0o700, permissionsOf(t, filepath.Dir(x.dir)))
	require.EqualValues(t, 0o711, permissionsOf(t, filepath.Dir(filepath.Dir(x.dir))))
	require.Empty(t, x.log.String())

	require.NoError(t, os.WriteFile(filepath.Dir(x.dir)+"-file", nil, 0o600))
	_, blocked := volumeOf("db-file", "v", 1)
	x.Apply(blocked, nil)
	require.Contains(t, x.log.String(), "failed to create a volume")
}

func TestApply_KeepsAVolumeThatTheTrashCannotTake(t *testing.T) {
	x := newTrashTest(t)
	require.NoError(t, os.WriteFile(x.trashDir(), nil, 0o600))

	x.Apply(nil, x.volume)
	require.Regexp(t, "failed to delete a volume.*mkdir", x.log.String(), "the first cause tells whether the disk is full")
	require.Equal(t, 500, x.restore(archiveOf(t, "new")).Code)

	require.NoError(t, os.Remove(x.trashDir()))
	x.restart()
	x.requireContents("live")
}

func TestRecover_FinishesWhatTheLastRunBegan(t *testing.T) {
	x := newTrashTest(t)
	free, destroyed := volumeOf("db", "old", 64)
	destroyed[0].Reservations[0].Labels = []resource.Label{{Key: "owner", Value: "ann"}}
	x.create(destroyed, "destroyed")
	require.NoError(t, os.MkdirAll(x.incomingVolumes()+"/upload", 0o700))
	collections := 0
	x.env.Collect = func() { collections++ }

	x.Recover([]slavecore.Record{&slavecore.Registered{Slave: offer.Slave{Resources: destroyed}}, &slavecore.Resources{Total: free}})
	x.Erase(t.Context())

	x.requireContents("live", "destroyed")
	require.Equal(t, map[string]string{"owner": "ann"}, x.entries()[0].Labels)
	require.Equal(t, 1, collections)
	require.NoDirExists(t, x.incomingVolumes())
	left, _ := os.ReadDir(x.discardedDir())
	require.Empty(t, left)
	require.NotContains(t, x.log.String(), "failed")

	require.EqualValues(t, 64<<20, x.TrashBytes(), "it counts as full until it is measured")
	x.SweepTrash(t.Context())
	require.EqualValues(t, len("destroyed"), x.TrashBytes())
}

func TestFullVolumes_EndWithTheirContent(t *testing.T) {
	x := newTrashTest(t)
	message := ""
	x.full.report = func(p offer.Problem) { message = p.Message }
	for _, end := range []func(){func() { x.restore(archiveOf(t, "new")) }, func() { x.Apply(nil, x.volume) }} {
		x.Measured(x.dir, x.volume[0], 1<<20)
		require.Contains(t, message, "v holds 100 %")
		end()
		require.Empty(t, message)
	}
}

func TestTrash_GivesWayToALaunch(t *testing.T) {
	x := newTrashTest(t)
	x.destroy("db", "old")

	x.PurgeForSpace(t.Context(), 500<<20)
	x.requireContents("live", "old")

	x.PurgeForSpace(t.Context(), 500<<20+1)
	x.requireContents("live")
}

func TestTrash_GivesWayWhileItIsWatched(t *testing.T) {
	x := newTrashTest(t)
	synctest.Test(t, func(t *testing.T) {
		x.restart()
		full := time.Now().Add(time.Minute)
		x.space = func() workdir.Space {
			if time.Now().Before(full) {
				return withFree(500)
			}
			return withFree(100)
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go x.WatchTrash(ctx)
		x.destroy("db", "old")

		time.Sleep(59 * time.Second)
		synctest.Wait()
		x.requireContents("live", "old")

		time.Sleep(2 * time.Second)
		synctest.Wait()
		x.requireContents("live")
	})
}

// endedSandbox makes the only ended sandbox, with so many MiB.
func (x *trashTest) endedSandbox(mib int) string {
	sandbox := x.t.TempDir()
	require.NoError(x.t, os.WriteFile(sandbox+"/stdout", bytes.Repeat([]byte("x"), mib<<20), 0o600))
	x.env.EndedSandboxes = func(context.Context) []string { return []string{sandbox} }
	return sandbox
}

// The headroom lacks 5 MiB, and each of three entries takes 2.
func TestTrash_GivesUpOnlyWhatSandboxesCannotCover(t *testing.T) {
	for name, c := range map[string]struct{ mib, depth, left int }{
		"All":          {mib: 5, left: 3},
		"Most":         {mib: 4, left: 2},
		"Some":         {mib: 2, left: 1},
		"Unmeasurable": {depth: maxVolumeDepth + 2, left: 3},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTrashTest(t)
			for range 3 {
				x.destroy("db", "old")
			}
			require.NoError(t, os.MkdirAll(x.endedSandbox(c.mib)+strings.Repeat("/d", c.depth), 0o700))
			x.space = func() workdir.Space { return withFree(uint64(201 - 2*len(x.entries()))) }
			x.env.DeleteSandboxes = func(context.Context, func() bool) bool { return false }

			synctest.Test(t, func(t *testing.T) { x.PurgeForSpace(t.Context(), 0) })
			require.Len(t, x.entries(), c.left)
		})
	}
}

func TestTrash_RoomCountsEndedSandboxes(t *testing.T) {
	x := newTrashTest(t)
	x.space = func() workdir.Space { return withFree(199) }
	require.Negative(t, x.trashRoom(t.Context()))

	x.endedSandbox(2)
	require.Positive(t, x.trashRoom(t.Context()))
}

func TestTrash_WarningOutlastsTheLastTask(t *testing.T) {
	x := newTrashTest(t)
	var last slavecore.SetProblem
	x.env.Report = func(events ...slavecore.Event) { last = events[0].(slavecore.SetProblem) }
	x.WarnOfTrash("a", 300<<20, 250<<20)
	x.WarnOfTrash("b", 300<<20, 250<<20)

	x.Ended("a")
	x.Ended("another")
	require.False(t, last.Event)

	x.Ended("b")
	require.True(t, last.Event)
	require.Contains(t, last.Problem.Message, "300 MiB of disk while 250 MiB were free")
}

// A service may run for ever, and must not keep the warning alive once its advice has been followed.
func TestTrash_WarningEndsWithTheTrash(t *testing.T) {
	x := newTrashTest(t)
	x.destroy("db", "deleted")
	synctest.Test(t, func(t *testing.T) {
		reports := make(chan slavecore.SetProblem, 10)
		x.env.Report = func(events ...slavecore.Event) { reports <- events[0].(slavecore.SetProblem) }
		x.restart()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go x.WatchTrash(ctx)

		x.WarnOfTrash("service", 300<<20, 250<<20)
		time.Sleep(2 * time.Second)
		require.False(t, (<-reports).Event)
		require.Empty(t, reports)

		require.True(t, x.purge(x.trash.chooseVictim(false, true), "an operator has asked"))
		time.Sleep(2 * time.Second)
		require.Len(t, reports, 1)
		require.True(t, (<-reports).Event)
	})
}

func TestTrash_WarningSaysThatTheEntriesAreGone(t *testing.T) {
	x := newTrashTest(t)
	var last offer.Problem
	x.env.Report = func(events ...slavecore.Event) { last = events[0].(slavecore.SetProblem).Problem }

	x.WarnOfTrash("running", 300<<20, 250<<20)
	x.endTrashWarning()
	require.Contains(t, last.Advice, "The trash is empty now")

	for age, want := range map[time.Duration]string{time.Minute: "The trash is empty now", message.ProblemEventTime: "meros volumes save"} {
		x.WarnOfTrash("ended", 300<<20, 250<<20)
		x.Ended("ended")
		x.now = x.now.Add(age)
		x.endTrashWarning()
		require.Contains(t, last.Advice, want, "only a problem that is still listed is reported again")
	}
}

func TestTrash_RemembersThatAnEntryWasCopied(t *testing.T) {
	x := newTrashTest(t)
	x.destroy("db", "rows")
	e := x.entries()[0]
	list := func() string { return x.ask("ops", x.ServeList, "GET", "trash", nil).Body.String() }

	x.ask("ann", x.SaveEntryHandler(), "GET", "entry="+e.id(), nil)
	x.restart()
	require.NotContains(t, list(), `"copied"`)

	x.ask("ops", x.SaveEntryHandler(), "GET", "entry="+e.id(), nil)
	require.Contains(t, list(), `"copied"`)
	require.FileExists(t, e.dir+"/copied", "the name is a stored format")
	x.restart()
	require.Contains(t, list(), `"copied"`)

	x.recover(e.id())
	x.requireContents("rows", "live")
}

func TestLeftBehind_IsNamedUntilItIsRemoved(t *testing.T) {
	x := newTrashTest(t)
	_, former := volumeOf("db", "former", 1)
	_, unused := volumeOf("db", "unused", 1)
	dir := x.create(former, "data")
	x.create(unused)
	reports := make(chan offer.Problem, 10)
	x.env.Report = func(events ...slavecore.Event) { reports <- events[0].(slavecore.SetProblem).Problem }
	x.restart()
	require.Contains(t, x.ask("ops", x.ServeList, "GET", "trash", nil).Body.String(), dir)
	require.NotContains(t, x.ask("ann", x.ServeList, "GET", "trash", nil).Body.String(), "former")

	synctest.Test(t, func(t *testing.T) {
		go x.WatchLeftBehind(t.Context())
		synctest.Wait()
		require.Len(t, reports, 1)
		require.Equal(t, "has data of volumes that it no longer offers: "+dir, (<-reports).Message)

		require.NoError(t, os.RemoveAll(dir))
		time.Sleep(leftBehindEvery)
		synctest.Wait()
		require.Len(t, reports, 1)
		require.Equal(t, offer.Problem{Code: leftBehindCode}, <-reports)
	})
}

func TestLeftBehind_ProblemFitsItsLimit(t *testing.T) {
	p := leftBehindProblem(slices.Repeat([]foundVolume{{Dir: strings.Repeat("d", 80)}}, 1000))
	require.LessOrEqual(t, max(len(p.Message), len(p.Advice)), offer.MaxProblemText)
	require.Contains(t, p.Message, fmt.Sprintf("and %d more", 1000-strings.Count(p.Message, ",")))
}

func TestSandboxBytes_WalksEachSandboxOnce(t *testing.T) {
	x := newTrashTest(t)
	sandbox := x.endedSandbox(2)
	synctest.Test(t, func(t *testing.T) { // a stall cannot end a count here
		mib := func() int64 {
			sum, exact := x.SandboxBytes(t.Context(), 1<<30)
			require.True(t, exact)
			return sum >> 20
		}
		require.EqualValues(t, 2, mib())
		require.NoError(t, os.Truncate(sandbox+"/stdout", 0))
		require.EqualValues(t, 2, mib())

		require.NoError(t, os.Chtimes(sandbox, time.Now(), time.Now()))
		require.Zero(t, mib(), "another task has had the path")
		require.NoError(t, os.RemoveAll(sandbox))
		require.Zero(t, mib())
	})
}
