package supervisor

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

func TestReadResult(t *testing.T) {
	t.Parallel()
	sandbox := t.TempDir()
	require.NoError(t, os.WriteFile(resultFile(sandbox, "full"), make([]byte, MaxResult), 0o600))
	data, err := ReadResult(sandbox, "full")
	require.NoError(t, err)
	require.Len(t, data, MaxResult)
	data, err = ReadResult(sandbox, "none")
	require.NoError(t, err)
	require.Nil(t, data)

	other := filepath.Join(t.TempDir(), "other")
	require.NoError(t, os.WriteFile(other, []byte("not the task's"), 0o600))
	require.NoError(t, os.Symlink(other, resultFile(sandbox, "link")))
	require.NoError(t, syscall.Mkfifo(resultFile(sandbox, "fifo"), 0o600))
	require.NoError(t, os.Mkdir(resultFile(sandbox, "directory"), 0o700))
	require.NoError(t, os.WriteFile(resultFile(sandbox, "large"), make([]byte, MaxResult+1), 0o600))
	for _, container := range []string{"link", "fifo", "directory", "large"} {
		data, err := ReadResult(sandbox, container)
		require.Error(t, err, container)
		require.Nil(t, data, container)
	}
	require.ErrorContains(t, Task{Sandbox: sandbox}.SetResult(make([]byte, MaxResult+1)), "(allowed: at most 63488)")
}

func TestReadResultOfAnotherUser(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	sandbox := t.TempDir()
	require.NoError(t, os.WriteFile(resultFile(sandbox, "c"), []byte("root's"), 0o600))
	require.NoError(t, os.Chown(sandbox, 12345, 12345))
	_, err := ReadResult(sandbox, "c")
	require.ErrorContains(t, err, "not a regular file of the sandbox's owner")
}

// A slave that is root may work below /root, which the user of its tasks cannot search.
func TestSetResultBelowAPrivateDirectory(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	b := newBench(t)
	require.NoError(t, os.Chmod(b.base, 0o700))
	spec := b.spec("a", "")
	spec.Function = "answer"
	spec.Environment = append(spec.Environment, offer.Variable{Name: "MEROS_CONTAINER_ID", Value: "a"})
	b.r.Start(spec, false)
	b.started("a")
	require.True(t, b.exited("a").Exit.Success(), b.output("a", "stderr"))
	data, err := ReadResult(spec.Sandbox, "a")
	require.NoError(t, err)
	require.Equal(t, "42", string(data))
}
