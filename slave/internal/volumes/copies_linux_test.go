package volumes

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/storage/volumetar"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/workdir"
)

const liveVolume = "role=db&id=v"

func (x *trashTest) save(query string) *http.Response {
	return x.ask("ops", x.SaveHandler(), "GET", liveVolume+query, nil).Result()
}

func (x *trashTest) restore(archive []byte) *httptest.ResponseRecorder {
	return x.ask("ops", x.RestoreHandler(), "PUT", liveVolume, archive)
}

// whileViewed calls f when a request asks the core, which a copy does once it has begun.
func (x *trashTest) whileViewed(f func(*slavecore.View)) {
	view := x.env.View
	x.env.View = func(ctx context.Context) *slavecore.View {
		v := view(ctx)
		f(v)
		return v
	}
}

func (x *trashTest) runTask() {
	task := slavecore.TaskView{Task: &offer.Task{ID: "writer", Resources: x.volume}}
	x.whileViewed(func(v *slavecore.View) {
		v.Frameworks = []slavecore.FrameworkView{{Tasks: []slavecore.TaskView{task}}}
	})
}

func (x *trashTest) write(name, text string) {
	path := filepath.Join(x.dir, name)
	require.NoError(x.t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(x.t, os.WriteFile(path, []byte(text), 0o600))
}

func TestCopy_RestoresWhatWasSaved(t *testing.T) {
	x := newTrashTest(t)
	in := func(name string) string { return filepath.Join(x.dir, name) }
	x.write("d/e/file", "nested")
	written := time.Unix(1_700_000_000, 900_000_000)
	require.NoError(t, errors.Join(os.Link(in("d/e/file"), in("same")), os.Symlink("/nowhere", in("link")),
		syscall.Mkfifo(in("fifo"), 0o600), os.Chmod(in("d"), 0o750), os.Chtimes(in("f"), written, written)))
	keepsAttributes := syscall.Setxattr(in("d"), "user.a", []byte("1"), 0) == nil

	saved := x.save("&idle")
	require.Equal(t, "application/x-tar", saved.Header.Get("Content-Type"))
	require.Empty(t, saved.Trailer)
	archive, _ := io.ReadAll(saved.Body)
	first, err := tar.NewReader(bytes.NewReader(archive)).Next()
	require.NoError(t, err)
	require.Equal(t, "./", first.Name)
	require.Empty(t, x.ask("ops", x.SaveHandler(), "HEAD", liveVolume, nil).Body.String())

	x.write("f", "later")
	restored := x.restore(archive)
	require.JSONEq(t, "{}", restored.Body.String())
	require.NotContains(t, restored.Header(), "Meros-Warning")
	x.requireContents("live", "later")
	stat := func(name string) os.FileInfo {
		info, err := os.Lstat(in(name))
		require.NoError(t, err)
		return info
	}
	require.True(t, os.SameFile(stat("same"), stat("d/e/file")))
	require.EqualValues(t, len("nested"), stat("same").Size())
	require.EqualValues(t, 0o750, stat("d").Mode().Perm())
	require.Equal(t, written.Unix(), stat("f").ModTime().Unix())
	target, _ := os.Readlink(in("link"))
	require.Equal(t, "/nowhere", target)
	require.NoFileExists(t, in("fifo"))
	_, err = syscall.Getxattr(in("d"), "user.a", nil)
	require.Equal(t, keepsAttributes, err == nil)
	left, _ := os.ReadDir(x.incomingVolumes())
	require.Empty(t, left)
}

func TestSave_SaysWhatIsWrongInItsTrailer(t *testing.T) {
	launch := func(x *trashTest) { x.whileViewed(func(*slavecore.View) { x.noteLaunch(x.dir) }) }
	for name, c := range map[string]struct {
		prepare          func(*trashTest)
		query            string
		warning, failure string
	}{
		"InUse":        {prepare: (*trashTest).runTask, warning: "the volume was in use"},
		"Launched":     {prepare: launch, warning: "the volume was in use"},
		"NoLongerIdle": {prepare: launch, query: "&idle", failure: "a task has started"},
		"JustFits":     {prepare: func(x *trashTest) { x.write("f", strings.Repeat("x", 1<<20)) }},
		"TooLarge":     {prepare: func(x *trashTest) { x.write("g", strings.Repeat("x", 1<<20)) }, warning: "a larger volume, of 2 MiB"},
		"Deepest":      {prepare: func(x *trashTest) { x.write(strings.Repeat("d/", maxVolumeDepth)+"f", "") }},
		"TooDeep":      {prepare: func(x *trashTest) { x.write(strings.Repeat("d/", maxVolumeDepth+1)+"f", "") }, failure: "is nested too deeply"},
		"Holes":        {prepare: func(x *trashTest) { require.NoError(x.t, os.Truncate(x.dir+"/f", volumetar.MaxHoles+1<<20)) }, warning: "TiB of holes"},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTrashTest(t)
			c.prepare(x)

			saved := x.save(c.query)

			for trailer, want := range map[string]string{"Meros-Warning": c.warning, "Meros-Error": c.failure} {
				require.Contains(t, saved.Trailer.Get(trailer), want)
				require.Equal(t, want == "", saved.Trailer[trailer] == nil, "%v", saved.Trailer)
			}
			var err error
			for archive := volumetar.NewReader(saved.Body); err == nil; {
				_, err = archive.Next()
			}
			require.Equal(t, c.failure == "", errors.Is(err, io.EOF), "only a whole archive has an end marker: %v", err)
		})
	}
}

// A meddlingWriter calls meddle before each write.
type meddlingWriter struct {
	*httptest.ResponseRecorder
	meddle func()
}

func (w meddlingWriter) Write(b []byte) (int, error) {
	w.meddle()
	return w.ResponseRecorder.Write(b)
}

func TestSave_FailsIfTheVolumeIsDestroyedMeanwhile(t *testing.T) {
	x := newTrashTest(t)
	x.write("f", strings.Repeat("x", 100<<10)) // more than the buffer
	w := meddlingWriter{httptest.NewRecorder(), func() { x.Apply(nil, x.volume) }}

	x.as("ops", x.SaveHandler()).ServeHTTP(w, httptest.NewRequest("GET", "/?"+liveVolume, nil))

	require.Contains(t, w.Result().Trailer.Get("Meros-Error"), "deleted or restored meanwhile")
	require.Equal(t, 404, x.save("").StatusCode)
}

func TestCopy_Refusals(t *testing.T) {
	x := newTrashTest(t)
	archive := archiveOf(t, "new")
	for query, status := range map[string]int{"role=db&id=..": 404, "role=db&id=w": 404, "role=web&id=v": 404, liveVolume + "&%zz": 400} {
		require.Equal(t, status, x.ask("ops", x.RestoreHandler(), "PUT", query, archive).Code, query)
	}
	require.Equal(t, 403, x.ask("ann", x.SaveHandler(), "GET", "role=web&id=v", nil).Code)
	for why, bad := range map[string][]byte{"has 0 bytes": nil, "follow the end marker": slices.Concat(archive, archive),
		"the volume's 1 MiB": archiveOf(t, strings.Repeat("x", 1<<20+1))} {
		require.Contains(t, x.restore(bad).Body.String(), why)
	}

	x.space = func() workdir.Space { return withFree(9) }
	require.Contains(t, x.restore(archive).Body.String(), "disk is full")

	x.runTask()
	require.Contains(t, x.restore(archive).Body.String(), "task writer uses the volume")
	require.Equal(t, 409, x.save("&idle").StatusCode)

	x.env.View = func(context.Context) *slavecore.View { return nil }
	require.Equal(t, 503, x.restore(archive).Code)
	require.Equal(t, 503, x.ask("ops", x.ServeList, "GET", "", nil).Code)
	x.requireContents("live")
}

func TestRestore_ExcludesOnlyAnotherRestoreOfItsVolume(t *testing.T) {
	x := newTrashTest(t)
	var statuses []int
	nested := false
	x.whileViewed(func(*slavecore.View) {
		if nested {
			return
		}
		nested = true
		x.noteLaunch(x.dir + "-other")
		statuses = []int{x.restore(archiveOf(t, "second")).Code, x.save("").StatusCode,
			x.ask("ops", x.RestoreHandler(), "PUT", "role=db&id=w", nil).Code}
	})

	require.Equal(t, 200, x.restore(archiveOf(t, "first")).Code)

	require.Equal(t, []int{409, 200, 404}, statuses)
	x.requireContents("first", "live")
	for range maxVolumeCopies + 1 {
		require.Equal(t, 200, x.save("").StatusCode, "a finished copy frees its slot")
	}
}

func TestRestore_LeavesAVolumeThatWasCreatedAgainMeanwhile(t *testing.T) {
	x := newTrashTest(t)
	x.space = func() workdir.Space { // a restore asks while it unpacks
		x.space = func() workdir.Space { return withFree(500) }
		x.Apply(nil, x.volume)
		x.create(x.volume, "another's")
		return x.space()
	}

	require.Contains(t, x.restore(archiveOf(t, "new")).Body.String(), "it was deleted meanwhile")

	x.requireContents("another's", "live")
}

func TestRestore_MakesRoomAndRecreatesTheDirectory(t *testing.T) {
	x := newTrashTest(t)
	x.destroy("db", "old")
	require.NoError(t, os.RemoveAll(x.dir))
	x.space = func() workdir.Space { return withFree(10) }
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "f", Mode: 0o600, Size: 1, PAXRecords: map[string]string{"SCHILY.xattr.trusted.a": "1"}}))
	fmt.Fprint(w, "x")
	require.NoError(t, w.Close())

	require.Contains(t, x.restore(archive.Bytes()).Header().Get("Meros-Warning"), "trusted.a")

	x.requireContents("x")
}

func TestOwnersByName_PrefersTheName(t *testing.T) {
	t.Parallel()
	owner := ownersByName(nil)
	for name, want := range map[string][2]int{"root": {0, 0}, "": {7, 8}, "no such account": {7, 8}} {
		uid, gid := owner(&tar.Header{Uname: name, Gname: name, Uid: 7, Gid: 8})
		require.Equal(t, want, [2]int{uid, gid}, name)
	}
}

func TestVolumeUser(t *testing.T) {
	t.Parallel()
	_, volume := volumeOf("db", "v", 1)
	_, namesake := volumeOf("web", "v", 1)
	borrowed := []offer.Volume{{Persistent: "v"}}
	user := func(tasks []slavecore.TaskView, executors ...slavecore.ExecutorView) offer.TaskID {
		return volumeUser(&slavecore.View{Frameworks: []slavecore.FrameworkView{{Tasks: tasks, Executors: executors}}}, &volume[0])
	}
	others := []slavecore.TaskView{
		{Task: &offer.Task{ID: "ended", Resources: volume}, Role: "db", State: offer.Finished},
		{Task: &offer.Task{ID: "of-another-role", Resources: namesake, Volumes: borrowed}, Role: "web"},
		{Task: &offer.Task{ID: "of-another-volume", Volumes: []offer.Volume{{Persistent: "w"}}}, Role: "db"},
	}

	require.Empty(t, user(others, slavecore.ExecutorView{Executor: offer.Executor{ID: "idle"}, Role: "db"}))
	require.EqualValues(t, "borrower", user(append(others, slavecore.TaskView{Task: &offer.Task{ID: "borrower", Volumes: borrowed}, Role: "db"})))
	require.EqualValues(t, "executor", user(others, slavecore.ExecutorView{Executor: offer.Executor{ID: "executor", Resources: volume}}))
}

func TestList_ShowsWhatTheCallerMayCopy(t *testing.T) {
	x := newTrashTest(t)
	x.runTask()
	_, foreign := volumeOf("web", "w", 1)
	x.whileViewed(func(v *slavecore.View) { v.Slave.Resources = slices.Concat(x.volume, foreign) })
	x.destroy("db", "first")
	x.destroy("db", "second")
	list := func(caller, query string) string { return x.ask(caller, x.ServeList, "GET", query, nil).Body.String() }
	const own, other = `{"id":"v","role":"db","task":"writer","bytes":4}`, `{"id":"w","role":"web"}`

	require.JSONEq(t, fmt.Sprintf(`{"volumes":[%s,%s],"keeps_attributes":true,"trash_seconds":3600,"trash_room":%d}`, own, other, 300<<20+11), list("ops", ""))
	require.Contains(t, list("ops", "id=w"), `"volumes":[`+other+`]`)
	require.Contains(t, list("ann", ""), `"volumes":[`+own+`]`)
	require.Contains(t, list("ann", "id=w"), `"volumes":[]`)
	require.Regexp(t, `"used_bytes":6.*"used_bytes":5`, list("ops", "trash"))
	require.NotContains(t, list("ops", "trash="+x.entries()[0].id()), `"used_bytes":6`)

	x.env.Keep = 0
	require.NotContains(t, list("ops", ""), "trash")
}

func TestRestore_CanBeUndoneEvenIfTheVolumeWasOverItsSize(t *testing.T) {
	x := newTrashTest(t)
	x.write("large", strings.Repeat("x", 1<<20))
	id := x.restore(archiveOf(t, "wrong")).Header().Get("Meros-Trash-Entry")

	require.Equal(t, 200, x.recover(id).Code)

	x.requireContents("live", "wrong")
}
