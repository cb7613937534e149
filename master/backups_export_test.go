package master

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/duty"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

func (m *Master) mustCommit(t *testing.T, op registry.Op) {
	t.Helper()
	require.NoError(t, m.current.Load().commit(t.Context(), op))
}

// PutInStore writes to a framework's store, as a new instance of it.
func (m *Master) PutInStore(t *testing.T, id offer.FrameworkID, key string, value []byte) {
	instance := offer.UUID(duty.RandomKey())
	m.mustCommit(t, &registry.LeadFramework{ID: id, Instance: instance})
	m.mustCommit(t, &registry.CommitStore{Framework: id, Instance: instance, Seq: 1, Last: true,
		Commits: [][]keyvalue.Change{{{Key: key, Value: value}}}, Limit: math.MaxInt64, Total: math.MaxInt64})
}

// RestoreInPlace begins a new epoch that is as far ahead as one after a restore.
func (m *Master) RestoreInPlace(t *testing.T) {
	m.fsm.mu.Lock()
	err := m.fsm.state.Restore(registry.Restoration{Reign: registry.SkippedReigns})
	m.fsm.mu.Unlock()
	require.NoError(t, err)
	require.NoError(t, m.current.Load().term.Resign(t.Context()))
}

// PutOnHold records a hold in the registry, without the core's knowledge.
func (m *Master) PutOnHold(t *testing.T) (release func()) {
	change := new(registry.Hold).Change()
	require.NoError(t, m.items.Change(t.Context(), change))
	return func() {
		change.Value = nil
		require.NoError(t, m.items.Change(t.Context(), change))
	}
}

// ProblemCodes lists what the masters report of themselves.
func (m *Master) ProblemCodes() (codes []string) {
	for _, p := range m.allProblems(nil) {
		codes = append(codes, p.Code)
	}
	return codes
}
