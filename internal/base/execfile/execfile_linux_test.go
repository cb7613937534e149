package execfile

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

func tempRoot(t *testing.T) *os.Root {
	root, err := os.OpenRoot(t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { _ = root.Close() })
	return root
}

// onRead is an empty reader that calls a function.
type onRead func()

func (f onRead) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

func keepMode(*os.File) error { return nil }

func TestCreate_WritesEveryPart(t *testing.T) {
	for _, size := range []int{0, 1, partSize, partSize + 1} {
		content := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{}).Read(content)
		root := tempRoot(t)
		finished := 0
		finish := func(*os.File) error {
			finished++
			return nil
		}

		require.NoError(t, Create(t.Context(), root, "from a stream", bytes.NewReader(content), finish))
		file, err := root.Open("from a stream")
		require.NoError(t, err)
		require.NoError(t, Create(t.Context(), root, "from a file", file, finish))
		require.NoError(t, file.Close())

		got, err := root.ReadFile("from a file")
		require.NoError(t, err)
		require.True(t, bytes.Equal(content, got), "size %d", size)
		require.Equal(t, 2, finished)
	}
}

// afterAPart returns a stream that calls f once its first part has been written.
func afterAPart(f func()) io.Reader {
	return io.MultiReader(bytes.NewReader(make([]byte, partSize)), onRead(f))
}

func TestCreate_ForksDoNotWaitForAStream(t *testing.T) {
	canFork := false
	stream := afterAPart(func() {
		if canFork = syscall.ForkLock.TryLock(); canFork {
			syscall.ForkLock.Unlock()
		}
	})
	require.NoError(t, Create(t.Context(), tempRoot(t), "a", stream, keepMode))
	require.True(t, canFork)
}

func TestCreate_Failures(t *testing.T) {
	root := tempRoot(t)
	ctx, cancel := context.WithCancel(t.Context())
	create := func(name string, from io.Reader) error { return Create(ctx, root, name, from, keepMode) }
	require.NoError(t, root.WriteFile("other", make([]byte, partSize), 0o600))

	require.ErrorIs(t, create("cut", iotest.ErrReader(io.ErrUnexpectedEOF)), io.ErrUnexpectedEOF)
	require.ErrorIs(t, create("other", new(bytes.Reader)), os.ErrExist)
	require.EqualError(t, create("moved", afterAPart(func() {
		require.NoError(t, root.Rename("other", "moved"))
	})), `"moved" was changed while it was written`)
	require.EqualError(t, create("emptied", afterAPart(func() {
		require.NoError(t, root.WriteFile("emptied", nil, 0o600))
	})), `"emptied" was changed while it was written`)
	require.ErrorIs(t, create("fifo", afterAPart(func() {
		require.NoError(t, root.Remove("fifo"))
		require.NoError(t, syscall.Mkfifo(filepath.Join(root.Name(), "fifo"), 0o600))
	})), syscall.ENXIO)

	endless := rand.NewChaCha8([32]byte{})
	require.ErrorIs(t, create("killed", io.MultiReader(onRead(cancel), endless)), context.Canceled)
}
