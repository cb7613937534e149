package sim

import (
	"math"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
)

// Survey returns what the leader shows its pools, and its reign; nil while nobody leads.
func (w *World) Survey(d time.Duration, known map[offer.SlaveID]bool) (*mastercore.Survey, uint64) {
	r := w.log.leader
	if r == nil || r.m.paused {
		return nil, 0
	}
	return r.core.Survey(d, known), r.core.Look().Summary().Reign
}

// Supply tells the leader, if there is one, what pools do for its demands.
func (w *World) Supply(ev mastercore.Supplied) {
	if r := w.log.leader; r != nil && !r.m.paused {
		r.step(ev)
	}
}

// Ask makes an operator's call about a slave without waiting for the answer. It is lost while nobody
// leads.
func (w *World) Ask(op message.Operate) { w.operator.ask(op) }

// RemoveSlave ends the i-th machine for good, and returns how many processes of tasks ran on it.
func (w *World) RemoveSlave(i int) (killed int) {
	const forever = 100 * 365 * 24 * time.Hour
	killed = len(w.slaves[i].runtime.running)
	w.PowerOff(i, forever)
	return killed
}

// KeepOff keeps a slave from starting again once it has stopped. Otherwise the world plays an operator
// who wipes a gone slave and brings it back, which nobody does for a pool's machine.
func (w *World) KeepOff(id offer.SlaveID) {
	for _, s := range w.slaves {
		if s.sid == id {
			s.offUntil = math.MaxInt64
		}
	}
}

// Reclaim gives the i-th slave notice that its machine ends after left.
func (w *World) Reclaim(i int, left time.Duration) {
	w.slaves[i].emptied = true
	w.slaves[i].step(slavecore.Reclaim{Left: left})
}
