package backups

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/master/filestore"
)

// A distantStore takes a second for each object, and counts how many it gets at once.
type distantStore struct {
	filestore.Store
	mu           sync.Mutex
	active, most [2]int // of small and of large objects
}

func (s *distantStore) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	class := 0
	if size > MaxSmallFile {
		class = 1
	}
	s.count(class, 1)
	defer s.count(class, -1)
	time.Sleep(time.Second)
	return s.Store.Put(ctx, key, size, r)
}

func (s *distantStore) count(class, change int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.active[class] += change
	s.most[class] = max(s.most[class], s.active[class])
}

func filesOf(first, count int, content string) (files []File) {
	for n := range count {
		files = append(files, fileOf(looseKey(first+n), content))
	}
	return files
}

func TestFiles_SmallOnesAreCopiedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		files := append(filesOf(0, 100, "small"), filesOf(100, 3, strings.Repeat("x", MaxSmallFile+1))...)
		var logged bytes.Buffer
		log := slog.New(slog.NewTextHandler(&logged, nil))

		w, place := f.begin("state"), &distantStore{Store: f.place}
		w.place = place
		require.NoError(t, w.AddFiles(t.Context(), LogProgress(log, "writing"), files...))
		info, err := w.Finish(t.Context(), Head{})
		require.NoError(t, err)
		require.EqualValues(t, len(files), info.Files)
		require.Equal(t, [2]int{filesAtOnce, 1}, place.most)

		b, err := Open(t.Context(), f.place, info, f.key)
		require.NoError(t, err)
		restored := &strictPlace{Dir: filestore.Dir(t.TempDir())}
		to := &distantStore{Store: restored}
		require.NoError(t, b.RestoreFiles(t.Context(), to, "c", LogProgress(log, "restoring")))
		require.Len(t, restored.written, len(files))
		require.Equal(t, [2]int{filesAtOnce, 1}, to.most)

		require.Regexp(t, `^.*writing files_done=65 files_total=103\n.*restoring files_done=65 files_total=103\n$`, logged.String())
	})
}

func TestWriter_CountsTheRoomOfCopiesInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		w := f.begin("state")
		w.place = &distantStore{Store: f.place}
		w.free = func(context.Context, filestore.Store) (int64, error) { return 2 << 20, nil }
		require.NoError(t, w.AddFiles(t.Context(), nil, filesOf(0, 8, strings.Repeat("x", 500<<10))...))
		require.Len(t, f.place.takeCopies(), 3)
	})
}

func TestWriter_FilesThatJustFitHaveFilledThePlace(t *testing.T) {
	for _, files := range [][]File{nil, filesOf(0, 1, "content")} {
		f := newFixture(t)
		w := f.begin("state", files...)
		w.place = failingOn(f.place, "Put", "head", errReset)
		_, err := w.Finish(t.Context(), Head{})
		require.ErrorIs(t, err, errReset)
		require.Equal(t, files != nil, w.FilledPlace())
	}
}

func TestEachFile_AStoreThatExitsItsGoroutineIsAnError(t *testing.T) {
	err := EachFile(t.Context(), 100, nil, func(_ context.Context, i int) error {
		if i == 50 {
			runtime.Goexit()
		}
		return nil
	})
	require.ErrorIs(t, err, goexit.ErrExited)
}

// BenchmarkAddFiles copies small files to a directory, one call for each and one call for all.
func BenchmarkAddFiles(b *testing.B) {
	key, err := NewKey()
	require.NoError(b, err)
	recipients, err := ParseRecipients(key.Public())
	require.NoError(b, err)
	files := filesOf(0, 500, strings.Repeat("x", 2000))

	for name, perCall := range map[string]int{"in turn": 1, "at once": len(files)} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				w := NewWriter(filestore.Dir(b.TempDir()), recipients, nil, Info{Series: testSeries})
				for i := 0; i < len(files); i += perCall {
					require.NoError(b, w.AddFiles(b.Context(), nil, files[i:i+perCall]...))
				}
			}
			b.ReportMetric(float64(b.N*len(files))/b.Elapsed().Seconds(), "files/s")
		})
	}
}
