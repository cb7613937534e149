package fileserver

import (
	"bytes"
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/storage/copyfile"
	"github.com/meros-project/meros/master/filestore"
)

// fakeCopies is a directory with the limits of the masters' copies.
type fakeCopies struct {
	filestore.Dir
	objects   int
	room      int64
	successor string
}

func (c *fakeCopies) Objects() (used, limit int) { return c.objects, 100 }
func (c *fakeCopies) Room() int64                { return c.room }
func (c *fakeCopies) Successor(int64) string     { return c.successor }

// A refusal comes before the content is sent, and a warning before that.
func TestServer_LimitsOfCopies(t *testing.T) {
	r := newRig(t)
	copies := &fakeCopies{Dir: filestore.Dir(r.dir), objects: 90, room: 1000}
	r.server.cfg.Store = copies
	askRoom := func(size int64) error { return r.as("a").Do(t.Context(), http.MethodPost, "/room", []int64{size}, nil) }
	require.NoError(t, askRoom(1000))
	require.Empty(t, r.server.Problems())

	copies.objects++
	require.Equal(t, "uses 91 of the 100 files and packs that its masters can keep", r.server.Problems()[0].Message)
	require.Equal(t, http.StatusInsufficientStorage, files.StatusOf(askRoom(1001)))

	require.NotContains(t, askRoom(1001).Error(), "--transfer")
	copies.successor = "m2:5050"
	require.ErrorContains(t, askRoom(1001), "meros members --transfer m2:5050")

	copies.objects = 100
	_, upload := r.as("a").PutBytes(t.Context(), files.KindFile, []byte("x"))
	for _, err := range []error{askRoom(1), upload} {
		require.Equal(t, http.StatusInsufficientStorage, files.StatusOf(err))
		require.ErrorContains(t, err, "at most 100 files and packs")
		require.ErrorContains(t, err, "--files")
	}
}

func TestServer_NamesOnlyTheLimitThatIsReached(t *testing.T) {
	r := newRig(t)
	err := r.as("admin").Do(t.Context(), http.MethodPost, "/room", []int64{2 << 30}, nil)
	require.ErrorContains(t, err, "(allowed: 1024 MiB)")
}

// A move ends just after Prepare has found no receipt, and so has checked nothing.
func TestServer_OpensOnlyWithAMarkerThatPrepareCouldSee(t *testing.T) {
	r := newRig(t)
	r.put("a", files.KindFile, "x")
	require.NoError(t, os.Remove(filepath.Join(r.dir, "c", MarkerName)))
	r.elect(2)
	r.server.cfg.Prepare = func(ctx context.Context, _ bool) error { return WriteMarker(ctx, filestore.Dir(r.dir), "c") }
	require.ErrorContains(t, r.server.open(t.Context(), false), "it does not have this cluster's files")
	require.NoError(t, r.server.open(t.Context(), false))
}

func TestMove_OfCopies(t *testing.T) {
	const space = "0123456789abcdef/"
	from, to := filestore.Dir(t.TempDir()), filestore.Dir(t.TempDir())
	addCopy := func(number uint64, key string, content []byte) (path string) {
		c, err := copyfile.New(1, number, key, int64(len(content)))
		require.NoError(t, err)
		var file bytes.Buffer
		require.NoError(t, copyfile.Write(&file, c, 0, bytes.NewReader(content)))
		key = copyfile.Dir + "/c/" + c.FileName()
		require.NoError(t, from.Put(t.Context(), key, c.StoredSize(), &file))
		return filepath.Join(string(from), key)
	}
	keyOf := func(text string) string { return space + files.HashBytes(files.KindFile, []byte(text)).Digest }
	packOf := func(texts ...string) []byte {
		contents := map[digest][]byte{}
		for _, text := range texts {
			contents[idOf(keyOf(text)).sum] = []byte(text)
		}
		return encodePack(contents)
	}
	addCopy(1, space+"packs/A.pack", packOf("a", "b"))
	addCopy(2, space+"packs/A.pack", packOf("a")) // a rewrite that may not have been committed
	loose := addCopy(3, keyOf("loose"), []byte("loose"))

	intact, err := os.ReadFile(loose)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(loose, bytes.Replace(intact, []byte("loose"), []byte("LOOSE"), 1), 0o600))
	_, err = Move(t.Context(), from, to, nil)
	require.ErrorContains(t, err, "the copy is damaged; run the move on another master")
	require.NoDirExists(t, filepath.Join(string(to), "c", copyfile.ReceiptDir))

	require.NoError(t, os.WriteFile(loose, intact, 0o600))
	moved, err := Move(t.Context(), from, to, nil)
	require.NoError(t, err)
	require.Equal(t, 3, moved.Files)
	require.True(t, Holds(t.Context(), to, "c"))
	require.FileExists(t, filepath.Join(string(to), "c", keyOf("b")))
	require.FileExists(t, loose, "only the masters remove copies")

	receipts, _ := filepath.Glob(filepath.Join(string(to), "c", "meros-moved", "*"))
	require.Len(t, receipts, 1)
	receipt, err := os.ReadFile(receipts[0])
	require.NoError(t, err)
	name, _, _ := strings.Cut(filepath.Base(loose), ".")
	require.Contains(t, string(receipt), "\n"+name+"\n", "the stored format")
}
