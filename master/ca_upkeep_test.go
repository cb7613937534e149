package master

import (
	"bytes"
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/master/internal/items"
)

// The fixture is the registry of a leader that has begun to remove the master id-2 at m2:5050. A
// later leader must finish the removal by revoking that master's certificate.
func TestRemovalFixture(t *testing.T) {
	stored, err := os.ReadFile("testdata/removal.snapshot")
	require.NoError(t, err)
	f := newFSM(nil)
	require.NoError(t, f.Restore(bytes.NewReader(stored)))
	table := f.items.Current()
	removal, ok := table.Get(removalKind, "id-2")
	require.True(t, ok)
	require.Equal(t, "m2:5050", string(removal.Value))
	holder, ok := table.Get(items.HolderKind, "00000000000000a2")
	require.True(t, ok)

	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		_, err := ca.Found(dir, ca.Subject{Principal: "master", Groups: []string{"master"}, Hosts: []string{"m1"}, Lifetime: time.Hour}, "m1:5050", nil)
		require.NoError(t, err)
		id, err := ca.Open(dir, nil)
		require.NoError(t, err)
		m, err := New(Config{Election: election.Standalone(), Listen: "m1:5050", Network: memtransport.New(), TLS: id.TLS(), TLSDomain: ca.Domain})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- m.Run(ctx) }()
		defer func() {
			cancel()
			require.NoError(t, <-done)
		}()
		synctest.Wait()

		for _, it := range []*registry.Item{holder, removal} {
			require.NoError(t, m.items.Change(ctx, registry.ItemChange{Kind: it.Kind, Key: it.Key, Value: it.Value}))
		}
		require.NoError(t, m.keepAuthority(ctx))
		state, _ := id.State()
		require.Contains(t, state.Revoked, holder.Key)
		_, ok := m.items.Current().Get(removalKind, "id-2")
		require.False(t, ok)
	})
}
