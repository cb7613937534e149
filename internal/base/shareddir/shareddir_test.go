package shareddir

import (
	"context"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/silence"
)

// withSilentServer gives a test a call that blocks until the server returns.
func withSilentServer(t *testing.T, test func(t *testing.T, hang func(context.Context) error, comeBack func())) {
	synctest.Test(t, func(t *testing.T) {
		back := make(chan struct{})
		comeBack := sync.OnceFunc(func() { close(back) })
		defer comeBack()
		test(t, func(context.Context) error { <-back; return nil }, comeBack)

		comeBack()
		synctest.Wait()
		require.Empty(t, directories)
	})
}

func briefly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	t.Cleanup(cancel)
	return ctx
}

func answer(context.Context) (bool, error) { return true, nil }

func TestChange_CallerLeaves(t *testing.T) {
	withSilentServer(t, func(t *testing.T, hang func(context.Context) error, _ func()) {
		began := time.Now()
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, fs.ErrNotExist)
		defer cancel()
		err := Change(ctx, "dir", "a", hang)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.NotErrorIs(t, err, fs.ErrNotExist)
		require.False(t, IsSilent(err))
		require.Equal(t, time.Second+grace, time.Since(began))

		began = time.Now()
		require.True(t, IsSilent(Change(t.Context(), "dir", "b", hang)))
		require.Equal(t, changeSilence+grace, time.Since(began))
	})
}

func TestDo_SlowIsNotSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := Do(t.Context(), "dir", func(ctx context.Context) (bool, error) {
			for range 10 {
				time.Sleep(readSilence - time.Second)
				silence.Progress(ctx)
			}
			return true, nil
		})
		require.NoError(t, err)
	})
}

func TestRead_WaitsForAnAbandonedChange(t *testing.T) {
	withSilentServer(t, func(t *testing.T, hang func(context.Context) error, comeBack func()) {
		require.Error(t, Change(briefly(t), "dir", "a/b", hang))

		for name, waits := range map[string]bool{"a/b": true, "a/": true, "": true, "a/bc": false, "a": false, "b/": false} {
			answered, _ := Read(briefly(t), "dir/", name, answer)
			require.Equal(t, waits, !answered, name)
		}
		require.Error(t, Change(briefly(t), "dir", "a/b", func(context.Context) error {
			t.Error("a change has started beside an abandoned one, or after its caller left")
			return nil
		}))

		time.AfterFunc(time.Second, comeBack)
		_, err := Read(t.Context(), "dir", "a/b", answer)
		require.NoError(t, err)
	})
}

type closeCounter struct{ *atomic.Int64 }

func (c closeCounter) Close() error {
	c.Add(1)
	return nil
}

func TestDo_BoundsTheCallsOfADirectory(t *testing.T) {
	withSilentServer(t, func(t *testing.T, hang func(context.Context) error, comeBack func()) {
		var started, closed atomic.Int64
		for range maxCalls + 10 {
			_, err := Do(briefly(t), "dir", func(ctx context.Context) (closeCounter, error) {
				started.Add(1)
				return closeCounter{&closed}, hang(ctx)
			})
			assert.Error(t, err)
		}
		_, err := Do(briefly(t), "other", answer)
		require.NoError(t, err)

		comeBack()
		synctest.Wait()
		require.EqualValues(t, maxCalls, started.Load())
		require.EqualValues(t, maxCalls, closed.Load(), "what they have opened too late")
	})
}

func TestFile_Reads(t *testing.T) {
	dir := t.TempDir()
	for _, size := range []int{0, 5, readAhead, readAhead + 5} {
		content := make([]byte, size)
		for i := range content {
			content[i] = byte(i % 251)
		}
		require.NoError(t, os.WriteFile(filepath.Join(dir, "f"), content, 0o600))

		f, err := Open(t.Context(), dir, "f", int64(size/3))
		require.NoError(t, err)
		require.NoError(t, iotest.TestReader(struct{ io.Reader }{f}, content[size/3:]))
		whole, err := io.ReadAll(io.NewSectionReader(f, 0, f.Size()))
		require.NoError(t, err)
		require.Equal(t, content, whole)
		require.NoError(t, f.Close())
	}
}
