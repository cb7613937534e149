package osfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func requireOnlyFile(t *testing.T, path, want string) {
	t.Helper()
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, want, string(content))
	entries, err := os.ReadDir(filepath.Dir(path))
	require.NoError(t, err)
	require.Len(t, entries, 1)
}

func TestReplace_FailureKeepsTheOldContent(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path+".tmp", []byte("left by a crash"), 0o600))
	require.NoError(t, Replace(path, ReplaceOptions{}, Content([]byte("old"))))
	broken := errors.New("broken")
	err := Replace(path, ReplaceOptions{}, func(f *os.File) error {
		return errors.Join(Content([]byte("half"))(f), broken)
	})
	require.ErrorIs(t, err, broken)
	requireOnlyFile(t, path, "old")
}

func TestReplace_UniqueWritersOverlap(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	unique := ReplaceOptions{Unique: true}
	require.NoError(t, Replace(path, unique, func(f *os.File) error {
		require.NoError(t, Replace(path, unique, Content([]byte("the first to end"))))
		return Content([]byte("last"))(f)
	}))
	requireOnlyFile(t, path, "last")
}
