package master

import (
	"bytes"
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/snapshots"
)

// StoreHold puts the cluster on hold for the next leader, as a restore does.
func (m *Master) StoreHold(ctx context.Context) error {
	return m.items.Change(ctx, new(registry.Hold).Change())
}

// TakeHoldOf begins a new epoch on hold, with the later slaves of a restored state.
func (m *Master) TakeHoldOf(t *testing.T, restored election.Snapshot) {
	require.NoError(t, m.StoreHold(t.Context()))
	var saved bytes.Buffer
	_, err := restored.WriteTo(&saved)
	require.NoError(t, err)
	state, err := snapshots.Read(&saved, registry.NewestLevel, nil)
	require.NoError(t, err)
	for it := range state.Items().OfKind("later-slave") {
		require.NoError(t, m.items.Change(t.Context(), registry.ItemChange{Kind: it.Kind, Key: it.Key, Value: it.Value}))
	}
	require.NoError(t, m.current.Load().term.Resign(t.Context()))
}

// CountItems counts the registry's items of a kind.
func (m *Master) CountItems(kind string) int {
	return len(slices.Collect(m.items.Current().OfKind(kind)))
}
