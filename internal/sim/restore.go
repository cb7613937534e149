package sim

import (
	"bytes"
	"time"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/wire"
)

// SaveSnapshot returns the whole registry as it is committed.
func (w *World) SaveSnapshot() []byte {
	state := w.importSnapshot(w.snapshot(w.log.state.View()))
	for _, e := range w.log.entries {
		state.Apply(e)
	}
	return w.snapshot(state.View())
}

// RestoreSnapshot stops all masters and starts them on a snapshot. Slaves and frameworks keep running.
func (w *World) RestoreSnapshot(saved []byte) {
	const skippedReigns, skippedIDs = 1 << 20, 16
	w.note("op", "restores a snapshot")
	for _, m := range w.masters {
		m.kill()
		w.after(time.Second, m.restart)
	}
	state := w.importSnapshot(saved)
	now, then := w.importSnapshot(w.SaveSnapshot()).View().Header(), state.View().Header()
	state.Skip(now.Reign-then.Reign+skippedReigns, uint32(now.NextSlave-then.NextSlave+skippedIDs),
		uint32(now.NextFramework-then.NextFramework+skippedIDs))
	w.log.base = w.log.length() + 1
	w.log.state, w.log.entries = state, nil

	// The rules about the log hold within one line of history.
	h := &w.history
	h.registers = newRegisters()
	clear(h.keys)
	clear(h.remaining)
	clear(h.retired)
	w.operator.seen = 0
}

func (w *World) importSnapshot(saved []byte) *registry.State {
	state, err := registry.Import(wire.ReadSnapshot(bytes.NewReader(saved)))
	if err != nil {
		w.violate("L6", "saved snapshot: %v", err)
		return registry.New()
	}
	return state
}
