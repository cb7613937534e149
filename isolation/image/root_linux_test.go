package image

import (
	"context"
	"os"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestWriteExecutables_WaitsForInheritedDescriptors(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	info, err := os.Stat(dir)
	require.NoError(t, err)
	require.NoError(t, writeExecutables(t.Context(), dir, func() error { return nil }))

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err = writeExecutables(ctx, dir, func() error {
		testenv.Inherit(t, info)
		return nil
	})
	require.ErrorIs(t, err, context.Canceled)
}

// A waitHook is a context that calls onWait whenever its user is about to wait.
type waitHook struct {
	context.Context
	onWait func()
}

func (h waitHook) Done() <-chan struct{} {
	h.onWait()
	return h.Context.Done()
}

// One child is forked during the writing. While the call waits for it, it execs and another is forked.
func TestWriteExecutables_UnlocksDespiteAForkedChild(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	info, err := os.Stat(dir)
	require.NoError(t, err)

	var first, second []*os.File
	ctx := waitHook{t.Context(), sync.OnceFunc(func() {
		require.NoError(t, first[0].Close())
		second = testenv.Inherit(t, info)
	})}
	require.NoError(t, writeExecutables(ctx, dir, func() error {
		first = testenv.Inherit(t, info)
		return nil
	}))
	require.Len(t, second, 1)

	next, err := osfile.OpenDirLock(dir)
	require.NoError(t, err)
	defer next.Close()
	require.NoError(t, osfile.TryLock(next))
}
