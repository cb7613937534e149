package logfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOpen_LeavesADirectoryAlone(t *testing.T) {
	dir := t.TempDir()
	_, err := Open(dir, 10, 1)
	require.ErrorContains(t, err, "is a directory")
	require.DirExists(t, dir)
}

func TestRotate_KeepsASymbolicLink(t *testing.T) {
	link, target := filepath.Join(t.TempDir(), "link"), filepath.Join(t.TempDir(), "target")
	require.NoError(t, os.Symlink(target, link))
	f, err := Open(link, 10, 1)
	require.NoError(t, err)
	require.NoError(t, f.WriteLine([]byte("first")))
	require.NoError(t, f.WriteLine([]byte("second")))
	require.NoError(t, f.Close())
	for path, want := range map[string]string{link: "second\n", target + ".1": "first\n"} {
		got, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
}
