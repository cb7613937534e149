package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMakeDevDir(t *testing.T) {
	varTmp := t.TempDir()
	memory, err := os.MkdirTemp("/dev/shm", "dev")
	if err != nil {
		t.Skip("needs /dev/shm")
	}
	t.Cleanup(func() { _ = os.RemoveAll(memory) })
	if !isInMemory(memory) {
		t.Skip("needs /dev/shm in memory")
	}
	t.Setenv("TMPDIR", memory)
	parentOf := func(tmp, varTmp string) string {
		dir, err := makeDevDir(tmp, varTmp)
		require.NoError(t, err)
		require.NoError(t, os.Remove(dir))
		return filepath.Dir(dir)
	}

	require.Equal(t, varTmp, parentOf(memory, varTmp))
	require.Equal(t, memory, parentOf("/tmp", varTmp), "the user has chosen it")
	require.Equal(t, memory, parentOf(memory, varTmp+"/missing"))
	require.NoError(t, os.Remove(memory), "nothing is left in it")
}
