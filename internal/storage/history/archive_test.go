package history

import (
	"context"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

var writeArchive = flag.String("write-archive", "", "write the fixture of a new format of the archive to this `directory`")

func archiveIn(dir string, limit, room int64) *Archive {
	return &Archive{Store: filestore.Dir(dir), Prefix: "c/removed/", Limit: limit, Room: func(context.Context) int64 { return room }}
}

// keep archives a slave with these records and files.
func keep(t *testing.T, a *Archive, id offer.SlaveID, files map[string]string, records ...Record) {
	s := open(t, t.TempDir(), Limits{Count: 1 << 20, Age: roomy.Age})
	for _, r := range records {
		s.Add(&r, true)
	}
	p := Peer{Slave: id}
	p.Link = NewLink(func(m *message.HistoryQuery) {
		p.Link.Deliver(s.Answer(t.Context(), id, m, nil, func(part OutputPart) ([]byte, bool, error) {
			text, ok := files[part.Path]
			if !ok {
				return nil, false, fs.ErrNotExist
			}
			_, hasGap := files[part.Path+".gap"]
			end := len(text) - int(part.Skip)
			return []byte(text[max(end-OutputChunk, 0):end]), end > OutputChunk || hasGap, nil
		}))
	})
	require.NoError(t, a.Keep(t.Context(), p, time.Now().Add(time.Hour)))
}

func outputOf(t *testing.T, a *Archive, r Record, stream string) string {
	data, cut, err := a.Output(t.Context(), r.Key, stream)
	if err != nil {
		return err.Error()
	}
	if cut {
		return "..." + string(data)
	}
	return string(data)
}

// The files in testdata/archive-v1 are never written again. Its slave was removed at the bubble's start.
func TestArchive_OpensFixture(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := fixtureRecords()
		if *writeArchive != "" {
			keep(t, archiveIn(*writeArchive, 1<<20, 1<<20), "s-1", map[string]string{"/frameworks/f-1/tasks/render-7/stderr": "oops\n",
				"/frameworks/f-1/tasks/render-7/stdout": "", "/frameworks/f-2/executors/worker/stdout": "resized\n"}, records...)
		}
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/archive-v1")))
		a := archiveIn(dir, 1<<20, 0)
		require.NoError(t, a.Tidy(t.Context(), time.Now()))
		require.Equal(t, records, a.Find(t.Context(), &Query{Limit: 10}, []Record{{Key: records[0].Key}}))
		require.Equal(t, "oops\n", outputOf(t, a, records[1], "stderr"))
		require.Equal(t, "", outputOf(t, a, records[1], "stdout"))
		require.Equal(t, "resized\n", outputOf(t, a, records[0], "stdout"))
		require.Equal(t, "was not kept", outputOf(t, a, records[0], "stderr"))
	})
}

func TestArchive_KeepsTheEndsOfOutputAndFailuresFirst(t *testing.T) {
	failed, old, huge, small := *record("s-1", 1), *record("s-1", 2), *record("s-1", 3), *record("s-1", 4)
	failed.State = offer.Failed
	long := "head" + strings.Repeat("x", maxStreamBytes-4) + "tail"
	files := map[string]string{}
	for id, text := range map[string]string{"t1": "failed", "t2": "old", "t3": long, "t4": "small"} {
		files["/frameworks/f-1/tasks/"+id+"/stdout"] = text
	}
	a := archiveIn(t.TempDir(), 1<<30, maxStreamBytes+13)
	keep(t, a, "s-1", files, failed, old, huge, small)
	require.Equal(t, "failed", outputOf(t, a, failed, "stdout"))
	require.Equal(t, "small", outputOf(t, a, small, "stdout"))
	require.True(t, "..."+long[4:] == outputOf(t, a, huge, "stdout"))
	require.Equal(t, "...ld", outputOf(t, a, old, "stdout"), "the room has run out")

	a = archiveIn(t.TempDir(), 1<<30, 0)
	keep(t, a, "s-1", files, failed)
	require.Equal(t, "was not kept", outputOf(t, a, failed, "stdout"))
	require.Len(t, a.Find(t.Context(), &Query{Limit: 10, Failed: true}, nil), 1)
}

func TestArchive_OutputWithAGapIsCut(t *testing.T) {
	r := *record("s-1", 1)
	const dir = "/frameworks/f-1/tasks/t1/"
	a := archiveIn(t.TempDir(), 1<<20, 1<<20)
	keep(t, a, "s-1", map[string]string{dir + "stdout": "part", dir + "stdout.gap": "", dir + "stderr": "", dir + "stderr.gap": ""}, r)
	require.Equal(t, "...part", outputOf(t, a, r, "stdout"))
	require.Equal(t, "...", outputOf(t, a, r, "stderr"))
}

// rights lets a principal do the actions that its name lists, with the tasks of ann.
type rights struct{}

func (rights) Authorize(_ context.Context, p access.Principal, a access.Action, o access.Object) error {
	if o.Owner == "ann" && strings.Contains(p.Name, string(a)) {
		return nil
	}
	return &access.Denial{}
}

func TestArchive_ChecksTheCallersRights(t *testing.T) {
	own, other := *record("s-1", 1), *record("s-1", 2)
	own.Owner, other.Owner = "ann", "bob"
	a := archiveIn(t.TempDir(), 1<<20, 1<<20)
	keep(t, a, "s-1", map[string]string{"/frameworks/f-1/tasks/t1/stdout": "own", "/frameworks/f-1/tasks/t2/stdout": "other"}, own, other)
	checker := &access.Checker{Authorizer: rights{}}
	viewer := checker.Context(t.Context(), access.Principal{Name: string(access.ViewFramework)}, "", "")
	reader := checker.Context(t.Context(), access.Principal{Name: string(access.ViewFramework + access.ReadTask)}, "", "")
	require.Equal(t, []string{"t1"}, ids(a.Find(viewer, &Query{Limit: 10}, nil)))
	_, _, err := a.Output(viewer, own.Key, "stdout")
	require.ErrorAs(t, err, new(*access.Denial))
	_, _, err = a.Output(reader, other.Key, "stdout")
	require.ErrorIs(t, err, ErrNotKept)
	data, _, err := a.Output(reader, own.Key, "stdout")
	require.NoError(t, err)
	require.Equal(t, "own", string(data))
}

func TestArchive_BoundsTheRecordsOfASlave(t *testing.T) {
	var records []Record
	for n := range 700 {
		r := *record("s-1", n)
		r.Command = strings.Repeat("c", maxCommand)
		records = append(records, r)
	}
	a := archiveIn(t.TempDir(), 1<<30, 0)
	keep(t, a, "s-1", nil, records...)
	found := a.Find(t.Context(), &Query{Limit: MaxLimit}, nil)
	require.Equal(t, offer.TaskID("t699"), found[0].ID)
	require.InDelta(t, 540, len(found), 40)
}

func TestArchive_ExpiresBySizeAndAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		a := archiveIn(dir, 4000, 1<<20)
		for _, n := range []int{1, 2, 3, 4, 4} { // the last again, as after a failover
			id := offer.SlaveID(fmt.Sprint("s-", n))
			keep(t, a, id, map[string]string{"/frameworks/f-1/tasks/t1/stdout": strings.Repeat("x", 1000)}, *record(id, 1))
			time.Sleep(time.Minute)
		}
		require.NoError(t, a.put(t.Context(), fmt.Sprintf("c/removed/%011d-s-9/0", time.Now().Unix()), []byte("being written")))
		left := func() (slaves []string) {
			require.NoError(t, a.Tidy(t.Context(), time.Now()))
			entries, err := os.ReadDir(filepath.Join(dir, "c/removed"))
			require.NoError(t, err)
			for _, e := range entries {
				slaves = append(slaves, e.Name()[12:])
			}
			return slaves
		}
		require.Equal(t, []string{"s-2", "s-3", "s-4", "s-9"}, left())
		require.False(t, a.Has("s-1"))
		time.Sleep(2 * time.Hour)
		require.Equal(t, []string{"s-2", "s-3", "s-4"}, left())
		time.Sleep(ArchiveAge)
		require.Empty(t, left())
		require.Empty(t, a.Find(t.Context(), &Query{Limit: 10}, nil))
	})
}

func FuzzArchiveIndex(f *testing.F) {
	seeds, _ := filepath.Glob("testdata/archive-v1/c/removed/*/index")
	for _, name := range seeds {
		data, _ := os.ReadFile(name)
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		a := archiveIn(t.TempDir(), 1<<20, 0)
		require.NoError(t, a.put(t.Context(), "d/index", data))
		require.Equal(t, a.load(t.Context(), "s-1", "d/") == nil, a.Has("s-1"))
		for _, r := range a.Find(t.Context(), &Query{Limit: 10}, nil) {
			outputOf(t, a, r, "stderr")
		}
	})
}

// A slowPacks store never finishes a file of output.
type slowPacks struct{ filestore.Store }

func (s slowPacks) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	if !strings.HasSuffix(key, indexName) {
		<-ctx.Done()
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return s.Store.Put(ctx, key, size, r)
}

func TestArchive_SlowOutputLeavesTimeForTheRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := archiveIn(t.TempDir(), 1<<20, 1<<20)
		a.Store = slowPacks{a.Store}
		record := fixtureRecords()[0]
		p := Peer{Slave: record.Slave}
		p.Link = NewLink(func(m *message.HistoryQuery) { // the record's bytes also serve as its output
			p.Link.Deliver(&message.HistoryAnswer{Seq: m.Seq, Records: appendRecord(nil, &record)})
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.ErrorIs(t, a.Keep(ctx, p, time.Now().Add(25*time.Second)), context.DeadlineExceeded)
		require.Equal(t, []Record{record}, a.Find(t.Context(), &Query{Limit: 10}, nil))
	})
}
