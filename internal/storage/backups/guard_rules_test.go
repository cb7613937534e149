package backups

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/filestore"
)

// An interceptedPlace fails each call for which before returns an error.
type interceptedPlace struct {
	filestore.Store
	before func(call, key string) error
}

// failingOn fails the calls of one kind whose keys contain a text.
func failingOn(place filestore.Store, failing, text string, err error) interceptedPlace {
	return interceptedPlace{place, func(call, key string) error {
		if call == failing && strings.Contains(key, text) {
			return err
		}
		return nil
	}}
}

func (p interceptedPlace) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	if err := p.before("Put", key); err != nil {
		return err
	}
	return p.Store.Put(ctx, key, size, r)
}

func (p interceptedPlace) Get(ctx context.Context, key string, offset int64) (io.ReadCloser, error) {
	if err := p.before("Get", key); err != nil {
		return nil, err
	}
	return p.Store.Get(ctx, key, offset)
}

func (p interceptedPlace) Size(ctx context.Context, key string) (int64, error) {
	if err := p.before("Size", key); err != nil {
		return 0, err
	}
	return p.Store.Size(ctx, key)
}

func (p interceptedPlace) Delete(ctx context.Context, key string) error {
	if err := p.before("Delete", key); err != nil {
		return err
	}
	return p.Store.Delete(ctx, key)
}

func (p interceptedPlace) List(ctx context.Context, prefix string, found func(string, int64)) error {
	if err := p.before("List", prefix); err != nil {
		return err
	}
	return p.Store.List(ctx, prefix, found)
}

func TestWriter_ListsNoBackupAfterAFailedWrite(t *testing.T) {
	for _, object := range []string{"state.age", "head.age", listsDir} {
		f := newFixture(t)
		w := f.begin("state")
		w.place = failingOn(f.place, "Put", object, errReset)
		err := w.WriteState(t.Context(), text("state"))
		if err == nil {
			_, err = w.Finish(t.Context(), Head{})
		}
		require.ErrorIs(t, err, errReset, object)
		require.True(t, f.list().Empty(), object)
	}

	f := newFixture(t)
	w := f.begin("state")
	w.place = failingOn(f.place, "List", "files", errReset)
	require.ErrorIs(t, w.AddFiles(t.Context(), nil, fileOf(looseKey(1), "one")), errReset)
}

func TestWriter_TriesOnlySmallerFilesAfterARefusal(t *testing.T) {
	f := newFixture(t)
	w := f.begin("state", File{looseKey(0), 1, func() (io.ReadCloser, int64, error) { return io.NopCloser(strings.NewReader("longer")), 1, nil }})
	require.False(t, w.FilledPlace(), "the file was at fault")

	w.place = failingOn(f.place, "Put", "files", errReset)
	require.NoError(t, w.AddFiles(t.Context(), nil, fileOf(looseKey(1), "four")))
	require.True(t, w.FilledPlace())
	w.place = f.place
	require.NoError(t, w.AddFiles(t.Context(), nil, fileOf(looseKey(2), "four")))
	require.NoError(t, w.AddFiles(t.Context(), nil, fileOf(looseKey(3), "one")))

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, w.AddFiles(ended, nil, fileOf(looseKey(4), "1")), context.Canceled)
	info, err := w.Finish(t.Context(), Head{})
	require.NoError(t, err)
	require.Equal(t, []int64{1, 3, 3}, []int64{info.Files, info.FileBytes, info.FilesMissing})
}

func TestPrune_LeavesEveryListedBackupWhole(t *testing.T) {
	for _, c := range [][2]string{{"List", listsDir}, {"List", allDataDir}, {"Get", listsDir}, {"Delete", listsDir}, {"Delete", "state.age"}} {
		f := newFixture(t)
		f.write("1", fileOf(looseKey(1), "one"))
		f.write("2", fileOf(looseKey(2), "two"))
		_, err := Prune(t.Context(), failingOn(f.place, c[0], c[1], errReset), testSeries, Retention{}, confirmed)
		require.ErrorIs(t, err, errReset, c)
		for _, info := range f.list().Backups {
			require.NoError(t, f.verify(info.ID), c)
		}
	}

	f := newFixture(t)
	info := f.write("1", fileOf(looseKey(1), "one"))
	whole := contentOf(t, f.place)
	list := []byte(whole[listKey(info)])
	require.NoError(t, os.WriteFile(f.place.path(listKey(info)), list[:len(list)/5*4], 0o600))
	_, err := Prune(t.Context(), f.place, testSeries, Retention{}, confirmed)
	require.ErrorIs(t, err, ErrDamaged)

	require.NoError(t, os.Remove(f.place.path(listKey(info))))
	mountReturns := interceptedPlace{f.place, func(call, key string) error {
		if call == "List" && key == dataDir(testSeries) {
			return os.WriteFile(f.place.path(listKey(info)), list, 0o600)
		}
		return nil
	}}
	_, err = Prune(t.Context(), mountReturns, testSeries, Retention{}, confirmed)
	require.NoError(t, err)
	require.Equal(t, whole, contentOf(t, f.place))

	f.write("2")
	ctx, cancel := context.WithCancel(t.Context())
	_, err = Prune(ctx, f.place, testSeries, Retention{}, func() error {
		cancel() // the epoch ends
		return nil
	})
	require.ErrorIs(t, err, context.Canceled)
	require.NoError(t, f.verify(info.ID))
}

func TestRestoreFiles_RepairsTheStoreFromSoundCopies(t *testing.T) {
	f := newFixture(t)
	info := f.write("state", fileOf(looseKey(1), "damaged"), fileOf(looseKey(2), "sound"))
	copies := f.place.takeCopies()
	require.NoError(t, os.Truncate(f.place.path(copies[0]), 10))
	to := &strictPlace{Dir: filestore.Dir(t.TempDir())}
	require.NoError(t, to.Put(t.Context(), "c/"+looseKey(2), 2, strings.NewReader("so")))

	b, err := Open(t.Context(), failingOn(f.place, "Get", copies[1], errReset), info, f.key)
	require.NoError(t, err)
	require.NoError(t, b.VerifyState(t.Context()))
	_, err = b.DropDamagedFiles(t.Context(), nil)
	require.ErrorIs(t, err, errReset, "a failing place is no damage")
	b.place = f.place
	require.ErrorIs(t, b.RestoreFiles(t.Context(), filestore.Dir(t.TempDir()), "c", nil), ErrDamaged)

	damaged, err := b.DropDamagedFiles(t.Context(), nil)
	require.NoError(t, err)
	require.Len(t, damaged, 1)
	for _, call := range []string{"Size", "Put"} {
		require.ErrorIs(t, b.RestoreFiles(t.Context(), failingOn(to, call, "", errReset), "c", nil), errReset)
	}
	require.NoError(t, b.RestoreFiles(t.Context(), to, "c", nil))
	require.Equal(t, map[string]string{"c/" + looseKey(2): "sound"}, contentOf(t, to))

	require.NoError(t, os.Remove(f.place.path(stateKey(info))))
	_, err = b.State(t.Context())
	require.ErrorIs(t, err, ErrDamaged)
	require.NoError(t, os.Remove(f.place.path(listKey(info))))
	_, err = Open(t.Context(), f.place, info, f.key)
	require.ErrorIs(t, err, ErrNotFound)
}

func TestListHeader_IsCheckedBeyondItsChecksum(t *testing.T) {
	read := func(format, id, series string, files int) error {
		lines := fmt.Appendf(nil, "%s%s\n{\"id\":%q,\"series\":%q,\"files\":%d}\n", listMagic, format, id, series, files)
		_, err := newListReader(bytes.NewReader(fmt.Appendf(lines, "%s%x\n", sumPrefix, sha256.Sum256(lines)))).header()
		return err
	}
	require.NoError(t, read(listFormat, testSeries, testSeries, maxFiles))
	require.ErrorIs(t, read("2", testSeries, testSeries, 0), ErrNewer)
	require.ErrorIs(t, read(listFormat, "../x", testSeries, 0), ErrDamaged)
	require.ErrorIs(t, read(listFormat, testSeries, "../x", 0), ErrDamaged)
	require.ErrorIs(t, read(listFormat, testSeries, testSeries, -1), ErrDamaged)
	require.ErrorIs(t, read(listFormat, testSeries, testSeries, maxFiles+1), ErrDamaged)
	require.ErrorIs(t, read(listFormat, strings.Repeat("x", maxLine), testSeries, 0), ErrDamaged)
}

func TestListing_NoticesWhatThePlaceGainsAndLoses(t *testing.T) {
	f := newFixture(t)
	f.next.Taken = firstDay.Add(time.Hour)
	first := f.write("1")
	listing := f.list()
	require.Equal(t, firstDay.Add(time.Second), listing.SeriesBegan(first), "earlier backups may have expired")
	require.False(t, listing.Outdated(t.Context(), f.place))
	require.False(t, listing.Outdated(t.Context(), failingOn(f.place, "List", "", errReset)))
	second := f.write("2")
	require.True(t, listing.Outdated(t.Context(), f.place))

	listing, err := List(t.Context(), failingOn(f.place, "Get", first.ID, fs.ErrNotExist))
	require.NoError(t, err, "it has just been pruned")
	require.Equal(t, []Info{second}, listing.Backups)

	require.NoError(t, Probe(t.Context(), f.place, testSeries, first.ID))
	for _, lost := range []string{listKey(first), stateKey(first)} {
		require.ErrorIs(t, Probe(t.Context(), failingOn(f.place, "Size", lost, fs.ErrNotExist), testSeries, first.ID), fs.ErrNotExist)
	}
}

func TestRecipients_HaveALimitAndKnowTheirKeys(t *testing.T) {
	var keys []Key
	var public []string
	for range MaxKeys + 1 {
		key, err := NewKey()
		require.NoError(t, err)
		keys, public = append(keys, key), append(public, key.Public()...)
	}
	_, err := ParseRecipients(public)
	require.ErrorContains(t, err, "17 keys")
	recipients, err := ParseRecipients(public[1:])
	require.NoError(t, err)
	require.True(t, recipients.Include(keys[1]))
	require.False(t, recipients.Include(keys[0]))

	_, err = ParseKey(append(keys[0].Text(), bytes.Repeat([]byte("\n"), MaxKeyFile)...))
	require.ErrorContains(t, err, "more than 65536 bytes")
}

func TestWriteList_WritesNoHeaderThatCannotBeRead(t *testing.T) {
	info := Info{ID: testSeries, Series: testSeries}
	shortest, err := json.Marshal(info)
	require.NoError(t, err)
	info.Cluster = strings.Repeat("c", maxLine-1-len(shortest))
	var list bytes.Buffer
	_, err = writeList(&list, info, nil)
	require.NoError(t, err)
	_, err = newListReader(&list).header()
	require.NoError(t, err)

	info.Cluster += "c"
	_, err = writeList(io.Discard, info, nil)
	require.ErrorContains(t, err, "the list's header has")
}

// A directory's files ignore the context.
func TestVerify_EndsWithItsContextAndReportsNoDamage(t *testing.T) {
	f := newFixture(t)
	b, err := Open(t.Context(), f.place, f.write("state"), f.key)
	require.NoError(t, err)
	ended, cancel := context.WithCancel(t.Context())
	cancel()

	err = b.Verify(ended)
	require.ErrorIs(t, err, context.Canceled)
	require.NotErrorIs(t, err, ErrDamaged)
}

// Pruning a distant bucket is many slow calls, and writes no byte.
func TestSupervise_CountsEveryAnswerAsProgress(t *testing.T) {
	f := newFixture(t)
	key := listKey(f.write("state"))
	slow := interceptedPlace{f.place, func(call, _ string) error {
		time.Sleep(maxSilence * 2 / 3)
		if call == "List" {
			return nil
		}
		return errReset
	}}
	synctest.Test(t, func(t *testing.T) {
		ctx, place, stop := Supervise(t.Context(), slow)
		defer stop()
		_, err := place.Get(ctx, key, 0)
		require.ErrorIs(t, err, errReset)
		require.ErrorIs(t, place.Delete(ctx, key), errReset)
		require.NoError(t, place.List(ctx, listsDir, func(string, int64) {}))
		require.ErrorIs(t, place.Put(ctx, key, 0, nil), errReset)
		time.Sleep(maxSilence * 2 / 3)
		require.NoError(t, ctx.Err())
	})
}
