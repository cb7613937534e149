package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
)

func TestHistoryFile_Paths(t *testing.T) {
	dir := t.TempDir()
	_, err := openHistoryFile(dir)
	require.ErrorContains(t, err, "is a directory")
	require.DirExists(t, dir)

	path := filepath.Join(dir, "new", "history")
	for _, path := range []string{path, os.DevNull} {
		h, err := openHistoryFile(path)
		require.NoError(t, err)
		require.NoError(t, h.append("nightly", chronos.Row{}))
		require.NoError(t, h.close())
	}
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Regexp(t, `^\{"job":"nightly",.*\}\n$`, string(text))
}
