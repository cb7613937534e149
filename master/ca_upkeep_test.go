package master

import (
	"bytes"
	"context"
	"fmt"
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
	"github.com/meros-project/meros/offer"
)

// The fixture is the registry of a leader that has begun to remove the master id-2 at m2:5050. A
// later leader must finish the removal by revoking that master's certificate.
func TestRemovalFixture(t *testing.T) {
	stored, err := os.ReadFile("testdata/removal.snapshot")
	require.NoError(t, err)
	f := newFSM(nil)
	require.NoError(t, f.Restore(bytes.NewReader(stored)))
	table := f.items.Current()
	removal, ok := table.Get("removal", "id-2")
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
		awaitUpkeep()
		state, _ := id.State()
		require.Contains(t, state.Revoked, holder.Key)
		_, ok := m.items.Current().Get("removal", "id-2")
		require.False(t, ok)
	})
}

// awaitUpkeep lets enough virtual time pass for the leader to store and revoke what is due.
func awaitUpkeep() {
	time.Sleep(3 * time.Second)
	synctest.Wait()
}

// awaitPruning does the same for the deletion of expired records.
func awaitPruning() {
	time.Sleep(5 * time.Minute)
	awaitUpkeep()
}

// fillRevocations replaces the list. Its entries expire a second apart, the first one at latest.
func (m *Master) fillRevocations(t *testing.T, n int, latest time.Time) {
	state, version, err := m.credentials.Authority()
	require.NoError(t, err)
	state = state.Next(time.Now())
	state.Revoked = map[string]int64{}
	for i := range int64(n) {
		state.Revoked[fmt.Sprintf("%016x", i)] = latest.Unix() - i
	}
	require.NoError(t, m.items.Change(t.Context(), items.Put(items.AuthorityKind, "", version, state)))
	synctest.Wait()
}

// admit puts a slave with a holder's certificate into the registry, without the core's knowledge.
func (m *Master) admit(t *testing.T, holder string) offer.SlaveID {
	id := offer.SlaveID(fmt.Sprint("s-", m.fsm.view().Header().NextSlave+1))
	m.mustCommit(t, &registry.AdmitSlave{Slave: offer.Slave{Hostname: "h"}})
	m.credentials.NoteSlave(id, holder)
	return id
}

func (m *Master) markGone(t *testing.T, id offer.SlaveID) {
	m.mustCommit(t, &registry.MarkGone{ID: id, At: time.Now()})
	awaitUpkeep()
}
