package raft

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// The file's name is a stored format: a master that missed it would vote with a part of the log.
func TestEmptiedMark_KeepsItsName(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "emptied"), nil, 0o600))
	emptied, err := hasMark(dir, emptiedFile)
	require.NoError(t, err)
	require.True(t, emptied)
}
