//go:build unix

package resultfile

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestReadResult(t *testing.T) {
	t.Parallel()
	sandbox := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(sandbox, resultFile+"full"), make([]byte, MaxSize), 0o600))
	data, err := ReadResult(sandbox, "full")
	require.NoError(t, err)
	require.Len(t, data, MaxSize)
	data, err = ReadResult(sandbox, "none")
	require.NoError(t, err)
	require.Nil(t, data)

	other := filepath.Join(t.TempDir(), "other")
	require.NoError(t, os.WriteFile(other, []byte("not the task's"), 0o600))
	require.NoError(t, os.Symlink(other, filepath.Join(sandbox, resultFile+"link")))
	require.NoError(t, syscall.Mkfifo(filepath.Join(sandbox, resultFile+"fifo"), 0o600))
	require.NoError(t, os.Mkdir(filepath.Join(sandbox, resultFile+"directory"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(sandbox, resultFile+"large"), make([]byte, MaxSize+1), 0o600))
	for _, container := range []string{"link", "fifo", "directory", "large"} {
		data, err := ReadResult(sandbox, container)
		require.Error(t, err, container)
		require.Nil(t, data, container)
	}
	require.ErrorContains(t, WriteResult(sandbox, "c", make([]byte, MaxSize+1)), "(allowed: at most 63488)")
}

func TestReadResultOfAnotherUser(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	sandbox := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(sandbox, resultFile+"c"), []byte("root's"), 0o600))
	require.NoError(t, os.Chown(sandbox, 12345, 12345))
	_, err := ReadResult(sandbox, "c")
	require.ErrorContains(t, err, "not a regular file of the sandbox's owner")
}

// A function's process outlives its slave, so the slave of any later release must find and read its file.
func TestProgressFixture(t *testing.T) {
	t.Parallel()
	stored := t.TempDir()
	require.NoError(t, os.CopyFS(stored, os.DirFS("testdata/v1")))
	data, err := ReadProgress(stored, "c1")
	require.NoError(t, err)
	want := envelope.Report{Kind: envelope.Running, Progress: &envelope.Progress{Done: 1, Total: 2, Note: "n", Checkpoint: []byte("7")}}
	require.Equal(t, &want, envelope.ParseReport(data))

	sandbox := t.TempDir()
	require.NoError(t, WriteProgress(sandbox, "c1", want.Encode()))
	written, err := os.ReadFile(filepath.Join(sandbox, ".meros-progress-c1"))
	require.NoError(t, err)
	require.Equal(t, string(data), string(written))
}
