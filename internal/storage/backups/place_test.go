package backups

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/filestore"
)

func confirmed() error { return nil }

func TestWriter_LeavesRoomForTheState(t *testing.T) {
	f := newFixture(t)
	w := f.begin(strings.Repeat("s", 1<<20))
	w.free = func(context.Context, filestore.Store) (int64, error) { return 3 << 20, nil }
	require.NoError(t, w.AddFiles(t.Context(), nil, fileOf(looseKey(1), strings.Repeat("x", 1<<20))))
	require.NoError(t, w.AddFiles(t.Context(), nil, fileOf(looseKey(2), "small")))
	info, err := w.Finish(t.Context(), Head{})
	require.NoError(t, err)
	require.Contains(t, info.FilesError, "no room for the 1048576 bytes")
	require.Len(t, f.place.takeCopies(), 1)
	require.NoError(t, f.verify(info.ID))
}

func TestPrune_SeriesWithoutBackups(t *testing.T) {
	f := newFixture(t)
	var info Info
	for day := range 3 {
		info = f.write("state", fileOf(looseKey(day), "content"))
		require.NoError(t, os.Remove(f.place.path(listKey(info))))
		f.next.Taken = f.next.Taken.AddDate(0, 0, 1)
	}
	spared := contentOf(t, f.place)
	f.begin("abandoned")

	_, err := Prune(t.Context(), f.place, testSeries, Retention{Missing: info.ID}, confirmed)
	require.NoError(t, err)
	require.Equal(t, spared, contentOf(t, f.place), "the lists may return")
	_, err = Prune(t.Context(), f.place, testSeries, Retention{}, confirmed)
	require.NoError(t, err)
	require.Empty(t, contentOf(t, f.place))
}

type archivingBucket struct {
	filestore.Store
	archived, aborted []string
}

func (b *archivingBucket) Get(ctx context.Context, key string, offset int64) (io.ReadCloser, error) {
	if slices.Contains(b.archived, key) {
		return nil, filestore.ErrArchived
	}
	return b.Store.Get(ctx, key, offset)
}

func (b *archivingBucket) ListUnarchived(ctx context.Context, prefix string, found func(string, int64)) error {
	return b.List(ctx, prefix, func(key string, size int64) {
		if !slices.Contains(b.archived, key) {
			found(key, size)
		}
	})
}

func (b *archivingBucket) AbortAbandoned(_ context.Context, prefix string) (int, error) {
	b.aborted = append(b.aborted, prefix)
	return 0, nil
}

func TestBucket_ArchivedCopiesAndAbandonedUploads(t *testing.T) {
	f := newFixture(t)
	file := fileOf(looseKey(1), "one")
	info := f.write("1", file)
	bucket := &archivingBucket{Store: f.place, archived: f.place.takeCopies()}
	ctx, place, stop := Supervise(t.Context(), bucket)
	defer stop()

	b, err := Open(ctx, place, info, f.key)
	require.NoError(t, err)
	damaged, err := b.DropDamagedFiles(ctx, nil)
	require.NoError(t, err)
	require.Len(t, damaged, 1)

	w := f.begin("2")
	w.place = place
	require.NoError(t, w.AddFiles(ctx, nil, file))
	require.Equal(t, bucket.archived, f.place.takeCopies())

	_, err = Prune(ctx, place, testSeries, Retention{}, confirmed)
	require.NoError(t, err)
	require.Equal(t, []string{"data/", "backups/"}, bucket.aborted)

	bucket.archived = []string{listKey(info)}
	require.NoError(t, verify(ctx, place, f.write("3").ID, f.key), "an archived list blocks no other backup")
}
