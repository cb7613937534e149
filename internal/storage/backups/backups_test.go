package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"filippo.io/age"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/filestore"
)

const testSeries = "20260101T000000Z-aaaaaa"

var firstDay = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// A strictPlace insists on the stated size, as a bucket does, and records what is written.
type strictPlace struct {
	filestore.Dir
	mu      sync.Mutex
	written []string
}

func (p *strictPlace) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	content, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	if int64(len(content)) != size {
		return fmt.Errorf("%d bytes, but %d were announced", len(content), size)
	}
	p.mu.Lock()
	p.written = append(p.written, key)
	p.mu.Unlock()
	if err := os.MkdirAll(filepath.Dir(p.path(key)), 0o700); err != nil {
		return err
	}
	return os.WriteFile(p.path(key), content, 0o600) // without Dir's flushes
}

func (p *strictPlace) path(key string) string { return filepath.Join(string(p.Dir), key) }

// takeCopies returns the files that were written since the last call.
func (p *strictPlace) takeCopies() []string {
	copies := slices.DeleteFunc(p.written, func(key string) bool { return !strings.Contains(key, "/files/") })
	p.written = nil
	return copies
}

// text is a state that can be written twice.
type text string

func (s text) WriteTo(w io.Writer) (int64, error) { return strings.NewReader(string(s)).WriteTo(w) }

func looseKey(n int) string { return fmt.Sprintf("%016x/%064x", 1, n) }

func fileOf(key, content string) File {
	size := int64(len(content))
	return File{key, size, func() (io.ReadCloser, int64, error) { return io.NopCloser(strings.NewReader(content)), size, nil }}
}

type fixture struct {
	t     *testing.T
	place *strictPlace
	key   Key
	next  Info
}

func newFixture(t *testing.T) *fixture {
	key, err := NewKey()
	require.NoError(t, err)
	return &fixture{t, &strictPlace{Dir: filestore.Dir(t.TempDir())}, key,
		Info{Series: testSeries, Cluster: "meros", ClusterID: "meros-1", Reign: 1, Level: 1, Taken: firstDay, Reason: ReasonSchedule}}
}

func (f *fixture) begin(state string, files ...File) *Writer {
	f.t.Helper()
	recipients, err := ParseRecipients(f.key.Public())
	require.NoError(f.t, err)
	f.next.Index++
	w := NewWriter(f.place, recipients, []byte("salt"), f.next)
	require.NoError(f.t, w.WriteState(f.t.Context(), text(state)))
	for _, file := range files {
		require.NoError(f.t, w.AddFiles(f.t.Context(), nil, file))
	}
	return w
}

func (f *fixture) write(state string, files ...File) Info {
	f.t.Helper()
	info, err := f.begin(state, files...).Finish(f.t.Context(), Head{Seal: []byte("the seal")})
	require.NoError(f.t, err)
	return info
}

func (f *fixture) list() Listing {
	f.t.Helper()
	listing, err := List(f.t.Context(), f.place)
	require.NoError(f.t, err)
	return listing
}

func verify(ctx context.Context, place filestore.Store, id string, key Key) error {
	listing, err := List(ctx, place)
	if err != nil {
		return err
	}
	info, err := listing.Find(id)
	if err != nil {
		return err
	}
	b, err := Open(ctx, place, info, key)
	if err != nil {
		return err
	}
	return b.Verify(ctx)
}

func (f *fixture) verify(id string) error { return verify(f.t.Context(), f.place, id, f.key) }

func contentOf(t *testing.T, store filestore.Store) map[string]string {
	t.Helper()
	found := map[string]string{}
	require.NoError(t, store.List(t.Context(), "", func(key string, _ int64) {
		content, err := os.ReadFile(filepath.Join(store.String(), key))
		require.NoError(t, err)
		found[key] = string(content)
	}))
	return found
}

func readState(t *testing.T, b *Backup) string {
	t.Helper()
	state, err := b.State(t.Context())
	require.NoError(t, err)
	defer state.Close()
	content, err := io.ReadAll(state)
	require.NoError(t, err)
	return string(content)
}

// The sizes lie around the ends of age's chunks, which the announced size depends on.
func TestWriter_RoundTrip(t *testing.T) {
	f := newFixture(t)
	label := len(labelLine(looseKey(0), 65000))
	want := map[string]string{}
	var files []File
	for n, size := range []int{0, 1, 65535 - label, 65536 - label, 65537 - label, 200_000} {
		content := strings.Repeat("x", size)
		files = append(files, fileOf(looseKey(n), content))
		want["other/"+looseKey(n)] = content
	}
	info := f.write("the state", files...)
	assert.Equal(t, []Info{info}, f.list().Backups)

	b, err := Open(t.Context(), f.place, info, f.key)
	require.NoError(t, err)
	require.NoError(t, b.Verify(t.Context()))
	assert.Equal(t, "the seal", string(b.Seal))
	assert.Equal(t, "the state", readState(t, b))

	to := &strictPlace{Dir: filestore.Dir(t.TempDir())}
	require.NoError(t, b.RestoreFiles(t.Context(), to, "other", nil))
	assert.Equal(t, want, contentOf(t, to))
	to.written = nil
	require.NoError(t, b.RestoreFiles(t.Context(), to, "other", nil))
	assert.Empty(t, to.written, "a repeat writes nothing")

	for key, content := range contentOf(t, f.place) {
		for _, secret := range []string{"the state", "xxxxxxxx", looseKey(1)[17:], f.key.Public()[0]} {
			assert.NotContains(t, key+content, secret, key)
		}
	}
}

func TestWriter_CopiesAFileOnceForEachSetOfKeys(t *testing.T) {
	f := newFixture(t)
	const pack = "0000000000000001/packs/A.pack"
	f.write("1", fileOf(looseKey(1), "one"), fileOf(pack, "two, three"))
	copies := f.place.takeCopies()
	require.Len(t, copies, 2)

	second := f.write("2", fileOf(looseKey(1), "one"), fileOf(pack, "two"))
	assert.Empty(t, f.place.takeCopies(), "the pack has only shrunk")
	assert.NoError(t, f.verify(second.ID))

	require.NoError(t, os.Truncate(f.place.path(copies[0]), 100))
	f.write("3", fileOf(looseKey(1), "one"))
	assert.Equal(t, copies[:1], f.place.takeCopies(), "a truncated copy is replaced")
	assert.NoError(t, f.verify(second.ID))

	old := f.key
	f.key = newFixture(t).key
	f.write("4", fileOf(looseKey(1), "one"))
	assert.Len(t, f.place.takeCopies(), 1)
	assert.NoError(t, f.verify(""))
	assert.NoError(t, verify(t.Context(), f.place, second.ID, old))
}

func TestWriter_CountsFilesThatCannotBeRead(t *testing.T) {
	f := newFixture(t)
	gone := File{looseKey(1), 3, func() (io.ReadCloser, int64, error) { return nil, 0, errors.New("it is gone") }}
	short := File{looseKey(2), 3, func() (io.ReadCloser, int64, error) { return io.NopCloser(strings.NewReader("x")), 3, nil }}
	info := f.write("state", gone, short, fileOf(looseKey(3), "whole"))
	assert.Equal(t, int64(1), info.Files)
	assert.Equal(t, int64(2), info.FilesMissing)
	assert.Equal(t, "it is gone", info.FilesError)
	assert.NoError(t, f.verify(info.ID))
}

func TestWriter_KeepsDigestsOutOfTheList(t *testing.T) {
	f := newFixture(t)
	digest := strings.Repeat("ab", 32)
	w := f.begin("state")
	w.Lack(1, errors.New("read "+digest+": it is gone"))
	info, err := w.Finish(t.Context(), Head{})
	require.NoError(t, err)
	assert.Contains(t, info.FilesError, digest, "the leader reports which file it is")
	assert.Equal(t, "read DIGEST: it is gone", f.list().Backups[0].FilesError)
}

func TestVerify_NamesAnyDamagedObject(t *testing.T) {
	f := newFixture(t)
	info := f.write(strings.Repeat("s", 70_000), fileOf(looseKey(1), "one"), fileOf(looseKey(2), "two"))
	objects := contentOf(t, f.place)
	require.Len(t, objects, 5)
	for key, whole := range objects {
		damaged := []string{whole + "\n", whole[:len(whole)-1], whole[:len(whole)-16]}
		for at := 0; at < len(whole); at += len(whole)/40 + 1 {
			flipped := []byte(whole)
			flipped[at] ^= 1
			damaged = append(damaged, string(flipped), whole[:at])
		}
		for other, content := range objects {
			if other != key {
				damaged = append(damaged, content)
			}
		}
		for i, content := range damaged {
			require.NoError(t, os.WriteFile(f.place.path(key), []byte(content), 0o600))
			err := f.verify(info.ID)
			require.ErrorIs(t, err, ErrDamaged, "%s, case %d", key, i)
			require.ErrorContains(t, err, key)
		}
		require.NoError(t, os.Remove(f.place.path(key)))
		if key == listKey(info) {
			assert.ErrorIs(t, f.verify(info.ID), ErrNotFound)
		} else {
			assert.ErrorContains(t, f.verify(info.ID), key+" is missing")
		}
		require.NoError(t, os.WriteFile(f.place.path(key), []byte(whole), 0o600))
	}
	assert.NoError(t, f.verify(info.ID))
}

func TestOpen_Refusals(t *testing.T) {
	t.Run("WrongKey", func(t *testing.T) {
		f := newFixture(t)
		f.write("state")
		err := verify(t.Context(), f.place, "", newFixture(t).key)
		assert.ErrorIs(t, err, ErrWrongKey)
		assert.ErrorContains(t, err, f.key.Public()[0][:abbreviated])
		assert.ErrorIs(t, verify(t.Context(), f.place, "", Key{}), ErrWrongKey)
	})
	t.Run("RewrittenList", func(t *testing.T) {
		f := newFixture(t)
		info := f.write("state", fileOf(looseKey(1), "one"))
		info.Files = 0
		var forged bytes.Buffer
		_, err := writeList(&forged, info, nil)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(f.place.path(listKey(info)), forged.Bytes(), 0o600))
		assert.ErrorContains(t, f.verify(""), "has been changed")
	})
	t.Run("LaterLevel", func(t *testing.T) {
		f := newFixture(t)
		f.next.Level = registry.NewestLevel + 1
		f.write("state")
		assert.ErrorIs(t, f.verify(""), ErrNewer)
	})
	t.Run("FileOutsideTheCluster", func(t *testing.T) {
		f := newFixture(t)
		f.write("state", fileOf("../../outside", "text"))
		assert.ErrorIs(t, f.verify(""), ErrDamaged)
	})
	t.Run("FailingPlaceIsNoDamage", func(t *testing.T) {
		f := newFixture(t)
		info := f.write("state")
		for _, key := range []string{listKey(info), headKey(info), stateKey(info)} {
			err := verify(t.Context(), brokenAt{f.place, key}, "", f.key)
			assert.ErrorIs(t, err, errReset)
			assert.NotErrorIs(t, err, ErrDamaged)
		}
	})
}

var errReset = errors.New("connection reset")

type brokenAt struct {
	filestore.Store
	key string
}

func (b brokenAt) Get(ctx context.Context, key string, offset int64) (io.ReadCloser, error) {
	if key == b.key {
		return io.NopCloser(iotest.ErrReader(errReset)), nil
	}
	return b.Store.Get(ctx, key, offset)
}

func TestListing(t *testing.T) {
	f := newFixture(t)
	assert.True(t, f.list().Empty())
	assert.ErrorIs(t, f.verify(""), ErrNotFound)
	assert.NoError(t, f.list().CheckOwner("any"))

	first := f.write("1")
	f.next.Taken = firstDay.Add(-time.Hour)
	second := f.write("2")
	require.NoError(t, os.WriteFile(f.place.path("backups/README"), nil, 0o600))
	assert.Equal(t, []Info{first, second}, f.list().Backups, "the clock does not decide")
	assert.NoError(t, f.verify(strings.ToLower(first.ID)))
	assert.ErrorIs(t, f.list().CheckOwner("meros-2"), ErrForeign)

	f.next.ClusterID = "meros-2"
	stray := f.write("3")
	assert.ErrorIs(t, f.verify(""), ErrForeign)
	assert.NoError(t, f.list().CheckOwner("meros-1"))

	require.NoError(t, os.Truncate(f.place.path(listKey(stray)), 0))
	assert.ErrorIs(t, f.verify(""), ErrDamaged, "the damaged one may be the newest")
	assert.NoError(t, f.verify(second.ID))

	_, err := List(t.Context(), filestore.Dir(f.place.path("backups/README")))
	assert.Error(t, err, "a place that cannot be read is not empty")
}

func TestRetention(t *testing.T) {
	// Each backup is its day, its reason's first letter, and ! if it lacks files.
	for _, c := range []struct {
		Retention
		have, kept string
	}{
		{Retention{}, "1s 1s", "1s"},
		{Retention{Keep: 2, Days: 0}, "1s 2s 3s 3c 3c 3c 3r", "2s 3s 3c 3c 3r"},
		{Retention{Keep: 1, Days: 3}, "1s 2s 2s 5s 5s 9s 9s", "2s 5s 9s"},
		{Retention{Keep: 1, Days: 0}, "1s 2s 3s! 4s!", "2s 4s!"},
		{Retention{Keep: 1, Days: 2}, "1s 9s 2s 2s", "9s 2s"},
	} {
		var backups []Info
		for name := range strings.FieldsSeq(c.have) {
			backups = append(backups, Info{ID: name, Taken: firstDay.AddDate(0, 0, int(name[0])), Reason: name[1:2], FilesError: name[2:]})
		}
		kept, expired := c.split(backups)
		var names []string
		for _, info := range slices.Backward(kept) {
			names = append(names, info.ID)
		}
		assert.Equal(t, c.kept, strings.Join(names, " "), "%+v", c)
		assert.Len(t, expired, len(backups)-len(kept))
	}
}

func TestPrune(t *testing.T) {
	f := newFixture(t)
	prune := func(confirmed error) ([]Info, error) {
		return Prune(t.Context(), f.place, testSeries, Retention{Keep: 1}, func() error { return confirmed })
	}
	f.next.Series = "20250101T000000Z-bbbbbb"
	f.write("before a restore", fileOf(looseKey(1), "one"))
	f.write("before a restore")
	require.NoError(t, f.place.Put(t.Context(), dataDir(testSeries)+"notes", 0, strings.NewReader("")))
	others := contentOf(t, f.place)

	f.next.Series = testSeries
	first := f.write("1", fileOf(looseKey(1), "one"), fileOf(looseKey(2), "two"))
	f.begin("abandoned", fileOf(looseKey(3), "three"))
	second := f.write("2", fileOf(looseKey(2), "two"))

	before := contentOf(t, f.place)
	_, err := prune(errReset)
	require.ErrorIs(t, err, errReset)
	require.Equal(t, before, contentOf(t, f.place), "an unconfirmed master deletes nothing")

	deleted, err := prune(nil)
	require.NoError(t, err)
	assert.Equal(t, []Info{first}, deleted)
	assert.NoError(t, f.verify(second.ID))
	left := contentOf(t, f.place)
	assert.Subset(t, left, others)
	assert.Len(t, left, len(others)+4, "a list, a head, a state and one file")
	dirs, err := filepath.Glob(f.place.path(dataDir(testSeries) + "2*"))
	require.NoError(t, err)
	assert.Equal(t, []string{f.place.path(dataDir(testSeries) + second.ID)}, dirs, "no empty directory stays")

	f.write("3")
	require.NoError(t, os.Truncate(f.place.path(listKey(second)), 10))
	_, err = prune(nil)
	assert.ErrorIs(t, err, ErrDamaged)
	require.NoError(t, os.WriteFile(f.place.path(listKey(second)), []byte(left[listKey(second)]), 0o600))
	assert.NoError(t, f.verify(second.ID), "the objects of an unreadable list stay")
}

func TestKeys(t *testing.T) {
	key := newFixture(t).key
	public := key.Public()[0]
	hybrid, err := age.GenerateHybridIdentity()
	require.NoError(t, err)

	edited := "\ufeff" + strings.ToLower(strings.ReplaceAll(string(key.Text()), "\n", " \r\n"))
	parsed, err := ParseKey([]byte(edited))
	require.NoError(t, err)
	assert.Equal(t, key.Text(), parsed.Text())
	assert.NotContains(t, fmt.Sprintf("%v %+v %#v", key, key, key), privatePrefix)

	for text, want := range map[string]string{"": "is empty", public: "is a public key", key.private[0][:70]: "is malformed"} {
		_, err := ParseKey([]byte(text))
		assert.ErrorContains(t, err, want)
		assert.NotContains(t, err.Error(), key.private[0][20:40])
	}
	for want, keys := range map[string][]string{"0 keys": nil, "a private key": key.private, "is malformed": {public[1:]},
		"together": {public, hybrid.Recipient().String()}} {
		_, err := ParseRecipients(keys)
		assert.ErrorContains(t, err, want)
		assert.NotContains(t, strings.ToUpper(err.Error()), key.private[0][20:40])
	}
	recipients, err := ParseRecipients([]string{public + "\r\n", strings.ToUpper(public)})
	require.NoError(t, err)
	assert.Len(t, recipients.Abbreviated(), 1)

	f := newFixture(t)
	f.key, err = ParseKey([]byte(hybrid.String()))
	require.NoError(t, err)
	assert.NoError(t, f.verify(f.write("post-quantum").ID))
}

// A slowPlace reads a part at a time, and waits after each.
type slowPlace struct {
	filestore.Store
	pause time.Duration
}

func (s slowPlace) Put(ctx context.Context, _ string, _ int64, r io.Reader) error {
	for {
		if _, err := io.CopyN(io.Discard, r, 1<<20); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		select {
		case <-time.After(s.pause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func TestSupervise(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		put := func(pause time.Duration) (time.Duration, error) {
			ctx, place, stop := Supervise(t.Context(), slowPlace{pause: pause})
			defer stop()
			began := time.Now()
			err := place.Put(ctx, "key", 8<<20, bytes.NewReader(make([]byte, 8<<20)))
			return time.Since(began), err
		}
		took, err := put(0)
		require.NoError(t, err)
		assert.InEpsilon(t, time.Second/8, took, 0.05, "8 MiB at 64 MiB/s")
		_, err = put(maxSilence - time.Second)
		assert.NoError(t, err, "slow is not silent")
		_, err = put(maxSilence + time.Second)
		assert.ErrorContains(t, err, "no progress")
	})
}

// The first build with backups wrote testdata/v1. Never change it.
func TestOpen_Fixture(t *testing.T) {
	text, err := os.ReadFile("testdata/v1.key")
	require.NoError(t, err)
	key, err := ParseKey(text)
	require.NoError(t, err)
	place := filestore.Dir("testdata/v1")
	listing, err := List(t.Context(), place)
	require.NoError(t, err)
	info, err := listing.Find("")
	require.NoError(t, err)
	b, err := Open(t.Context(), place, info, key)
	require.NoError(t, err)
	require.NoError(t, b.Verify(t.Context()))

	assert.Equal(t, Info{ID: info.ID, Series: testSeries, Cluster: "meros", ClusterID: "meros-1", Reign: 3, Index: 41, Level: 9, Taken: firstDay,
		Reason: ReasonRequest, Authority: 7, Keys: abbreviate(key.public), StateBytes: 9, Files: 2, FileBytes: 12, FilesMissing: 1, FilesError: "gone"}, b.Info)
	assert.Equal(t, fixtureHead, b.Head)
	assert.Equal(t, "the state", readState(t, b))
	to := filestore.Dir(t.TempDir())
	require.NoError(t, b.RestoreFiles(t.Context(), to, "c", nil))
	assert.Equal(t, map[string]string{"c/" + looseKey(1): "a file", "c/0000000000000001/packs/A.pack": "a pack"}, contentOf(t, to))

	recipients, err := ParseRecipients(key.Public())
	require.NoError(t, err)
	assert.Equal(t, b.namingKey, recipients.namingKey([]byte("salt")), "or an upgrade would copy all files again")
}

var fixtureHead = Head{Authority: []byte(`{"version":7}`), Seal: []byte("seal"), SecretKeys: [][]byte{[]byte("key")},
	Masters: []Master{{"m1", "a:5050"}}, Names: []string{"a:5050"}, NextSlave: 5, NextFramework: 6, FileStore: "/files",
	Volumes: []Volume{{"db", "prod", "S1", "host", 100, map[string]string{"app": "/db"}}}}

func FuzzList(f *testing.F) {
	var seed bytes.Buffer
	_, err := writeList(&seed, Info{ID: testSeries, Series: testSeries, Files: 1}, []fileName{{1}})
	require.NoError(f, err)
	f.Add(seed.Bytes())
	f.Fuzz(func(t *testing.T, data []byte) {
		r := newListReader(bytes.NewReader(data))
		info, err := r.header()
		var files []fileName
		if err == nil {
			files, _, err = r.objects(info)
		}
		if err != nil {
			require.True(t, errors.Is(err, ErrDamaged) || errors.Is(err, ErrNewer), err)
			return
		}
		require.Len(t, files, int(info.Files))
		require.True(t, filepath.IsLocal(stateKey(info)))
	})
}

// FuzzObject encrypts its input, so that it reaches the parser of the label.
func FuzzObject(f *testing.F) {
	key, err := NewKey()
	require.NoError(f, err)
	recipients, err := ParseRecipients(key.Public())
	require.NoError(f, err)
	f.Add([]byte("label 3\none"))
	f.Fuzz(func(t *testing.T, plain []byte) {
		encrypted, err := age.EncryptReader(bytes.NewReader(plain), recipients.parsed...)
		require.NoError(t, err)
		o := &object{stored: &watchedReader{ctx: t.Context(), r: encrypted}}
		if o.readLabel(key) != nil {
			return
		}
		content, err := io.ReadAll(o)
		if err != nil {
			require.ErrorIs(t, err, ErrDamaged)
			return
		}
		require.Len(t, content, int(o.size))
		require.True(t, bytes.HasSuffix(plain, content))
	})
}

func FuzzKey(f *testing.F) {
	text, err := os.ReadFile("testdata/v1.key")
	require.NoError(f, err)
	f.Add(text)
	f.Fuzz(func(t *testing.T, text []byte) {
		if key, err := ParseKey(text); err == nil {
			again, err := ParseKey(key.Text())
			require.NoError(t, err)
			require.Equal(t, key.Public(), again.Public())
		}
	})
}

func TestParseKey_LineEnds(t *testing.T) {
	key := newFixture(t).key
	for _, end := range []string{"\r", "\r\n"} {
		read, err := ParseKey(bytes.ReplaceAll(key.Text(), []byte("\n"), []byte(end)))
		require.NoError(t, err)
		require.Equal(t, key.Public(), read.Public())
		_, err = ParseKey([]byte("# a comment" + end + "nonsense"))
		require.ErrorContains(t, err, "line 2 ")
	}
}
