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
		info, err := os.Stat(filepath.Join(to, name))
		require.NoError(t, err)
		inode, _ := osfile.InodeOf(info)
		require.Equal(t, want, inode.UID, name)
	}
}
