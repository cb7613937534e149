package plants

import (
	"time"

	"github.com/meros-project/meros/internal/core/frameworkcore"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/sim"
)

// Bugs of the frameworks' stores, and of instances that stand by for each other.
var storePlants = []func() *sim.Plant{hastyStore, storesTwice, unfenced, letsStandbysIn}

// hastyStore answers that something is stored before it is committed.
func hastyStore() *sim.Plant { return hasty[*registry.CommitStore]("hasty-store", "F7") }

// storesTwice is a session that gives what it repeats another number.
func storesTwice() *sim.Plant {
	type said struct{ was, now uint64 }
	last := map[string]said{}
	return &sim.Plant{Name: "stores-twice", Rules: "F7",
		FrameworkEffects: func(node string, out []frameworkcore.Effect) []frameworkcore.Effect {
			for i, e := range out {
				s, ok := e.(frameworkcore.Send)
				if !ok {
					continue
				}
				if m, ok := s.Message.(*message.CommitStore); ok {
					again := *m
					again.Seq = max(2*m.Seq, last[node].now+1)
					last[node] = said{m.Seq, again.Seq}
					s.Message = &again
					out[i] = s
				}
			}
			return out
		},
		FrameworkEvent: func(node string, ev frameworkcore.Event) (frameworkcore.Event, bool) {
			m, ok := ev.(frameworkcore.FromMaster)
			if !ok {
				return ev, true
			}
			if a, ok := m.Envelope.Message.(*message.StoreAnswer); ok && a.Seq == last[node].now {
				answer := *a
				answer.Seq = last[node].was
				m.Envelope.Message = &answer
			}
			return m, true
		}}
}

// unfenced carries out what an instance that was replaced has on its way. That something is on its way for long enough is rare, but for masters that
// let the next one in at once.
func unfenced() *sim.Plant {
	atOnce := func(cfg *mastercore.Config) { cfg.StandByGrace = time.Millisecond }
	return &sim.Plant{Name: "unfenced", Rules: "F7", Master: atOnce, Apply: func(_ string, s *registry.State, e registry.Entry) []registry.Result {
		out := registry.Entry{Reign: e.Reign}
		for _, c := range e.Commands {
			if op, ok := c.Op.(*registry.CommitStore); ok {
				if on, ok := s.View().Framework(op.Framework); ok && !on.Instance.IsZero() {
					late := *op
					late.Instance = on.Instance
					c.Op = &late
				}
			}
			out.Commands = append(out.Commands, c)
		}
		return s.Apply(out)
	}}
}

// letsStandbysIn is a new master that does not wait for the instance that led.
func letsStandbysIn() *sim.Plant {
	return &sim.Plant{Name: "lets-standbys-in", Rules: "F8", Master: func(cfg *mastercore.Config) { cfg.ReturnGrace = time.Millisecond }}
}
