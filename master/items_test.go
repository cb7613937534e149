package master

import (
	"bytes"
	"context"
	"os"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
)

func TestItemsAreCommittedAndWatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, err := New(Config{Election: election.Standalone(), Listen: "m:1", Network: memtransport.New()})
		require.NoError(t, err)
		change := registry.ItemChange{Kind: "example", Key: "k", Value: []byte("v")}
		require.ErrorContains(t, m.items.Change(t.Context(), change), "lead")
		require.False(t, m.itemsLoaded())
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- m.Run(ctx) }()
		synctest.Wait()

		_, changed := m.items.Watch()
		require.NoError(t, m.items.Change(ctx, change))
		<-changed
		_, ok := m.items.Current().Get("example", "k")
		require.True(t, ok)
		require.ErrorContains(t, m.items.Change(ctx, change), "changed meanwhile")
		large := registry.ItemChange{Kind: "example", Version: registry.AnyVersion, Value: make([]byte, 1000)}
		require.NoError(t, m.items.ChangeInBatches(ctx, slices.Repeat([]registry.ItemChange{large}, 300)))
		cancel()
		require.NoError(t, <-done)
	})
}

// The fixture was written by the commit that introduced feature level 6.
func TestItemsFixture(t *testing.T) {
	stored, err := os.ReadFile("testdata/items.snapshot")
	require.NoError(t, err)
	f := newFSM(nil)
	require.NoError(t, f.Restore(bytes.NewReader(stored)))
	it, ok := f.items.Current().Get("example", "k")
	require.True(t, ok)
	require.Equal(t, "v", string(it.Value))
}
