package server

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/filestore"
)

func TestFilesMove_RootKeepsTheStoresOwner(t *testing.T) {
	testenv.Root(t)
	const owner, marker = 1234, "cluster/meros-store"
	from, to := t.TempDir(), t.TempDir()
	file := fmt.Sprintf("cluster/0123456789abcdef/%x", sha256.Sum256([]byte("1")))
	for _, key := range []string{file, marker} {
		require.NoError(t, filestore.Dir(from).Put(t.Context(), key, 1, strings.NewReader("1")))
	}
	require.NoError(t, os.Mkdir(filepath.Join(to, "unrelated"), 0o700))
	require.NoError(t, os.Chown(to, owner, owner))

	cmd := NewFilesMove()
	cmd.SetArgs([]string{from, to})
	cmd.SetOut(io.Discard)
	require.NoError(t, cmd.ExecuteContext(t.Context()))

	for name, want := range map[string]int{"cluster": owner, marker: owner, path.Dir(file): owner, file: owner, "unrelated": 0} {
		require.Equal(t, want, ownerOf(t, filepath.Join(to, name)), name)
	}
}

func TestOwnedDir_ChangesOwnersBeforeTheMarker(t *testing.T) {
	testenv.Root(t)
	const owner, file = 1234, "cluster/space/file"
	dir := t.TempDir()
	require.NoError(t, os.Chown(dir, owner, owner))
	store := ownedDir{filestore.Dir(dir)}
	require.NoError(t, store.Put(t.Context(), file, 1, strings.NewReader("1")))

	err := store.Put(t.Context(), "cluster/meros-store", 1, iotest.ErrReader(io.ErrClosedPipe))
	require.ErrorIs(t, err, io.ErrClosedPipe)
	require.Equal(t, owner, ownerOf(t, filepath.Join(dir, file)))

	// A cluster without files has no directory before its marker.
	require.NoError(t, store.Put(t.Context(), "empty/meros-store", 1, strings.NewReader("1")))
	require.Equal(t, owner, ownerOf(t, filepath.Join(dir, "empty")))
}

func ownerOf(t *testing.T, name string) int {
	info, err := os.Stat(name)
	require.NoError(t, err)
	inode, _ := osfile.InodeOf(info)
	return inode.UID
}
