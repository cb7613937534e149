package task

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

// The launcher encodes resources again unless they are the same as the last call's.
func TestConcurrency_DividesResourcesOnce(t *testing.T) {
	identity := func(_ context.Context, n int) (int, error) { return n, nil }
	f := Func("identity", identity).With(Options{Warm: true, Concurrency: 100})

	first, err := f.task("a", []byte("1"), 1)
	require.NoError(t, err)
	second, err := f.task("b", []byte("2"), 2)
	require.NoError(t, err)

	require.True(t, first.Task.Resources.Same(second.Task.Resources))
}
