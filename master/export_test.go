package master

import (
	"context"
	"errors"
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/transport"
)

// Books checks every invariant of the leading core and prints its state. It runs where the core does: as the answer of a call that changes
// nothing.
func (m *Master) Books(ctx context.Context) (state string, err error) {
	ep := m.current.Load()
	if ep == nil {
		return "", errors.New("this master does not lead")
	}
	done := make(chan struct{})
	ep.operate(ctx, "", message.Operate{Verb: message.VerbReactivate, Slave: "nobody"}, func(error) {
		defer close(done)
		if err = ep.core.Check(); err == nil {
			state = ep.core.Describe()
		}
	})
	select {
	case <-done:
		return state, err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// Connections returns how many node connections there are.
func (m *Master) Connections() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.conns)
}

// OfNextLevel makes m a program of the next level, which has brought these commands. To be called before Run.
func (m *Master) OfNextLevel(brought ...registry.OpKind) {
	m.fsm.maxLevel = registry.NewestLevel + 1
	m.needs = func(k registry.OpKind) uint32 {
		if slices.Contains(brought, k) {
			return registry.NewestLevel + 1
		}
		return registry.Needs(k)
	}
}

// SlavesReached is the count of slaves in the evidence for a hand-over.
func (m *Master) SlavesReached() int { return m.countSlaves(transport.PollTimeout) }

// Registered counts the registry's slaves and items.
func (m *Master) Registered() (slaves, items int) {
	return m.fsm.view().SlaveCount(), m.items.Current().Len()
}
