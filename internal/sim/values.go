package sim

import (
	"hash/crc32"
	"time"

	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// newState returns an empty replica. Every second master keeps all large values cold, so that the
// comparison of replicas (L5) shows a result that depends on where a value is.
func (m *master) newState() *registry.State { return registry.NewBacked(m.backing()) }

func (m *master) backing() kvtable.Backing {
	if m.number%2 == 1 {
		return nil
	}
	return coldValues{m}
}

type coldValues struct{ m *master }

func (c coldValues) Keep(value []byte) kvtable.Cold { return &coldValue{m: c.m, value: value} }
func (coldValues) Forget(int)                       {}

type coldValue struct {
	m        *master
	value    []byte
	released bool
}

func (v *coldValue) Len() int              { return len(v.value) }
func (v *coldValue) Sum() uint32           { return crc32.ChecksumIEEE(v.value) }
func (v *coldValue) Read() ([]byte, error) { return v.value, nil }

func (v *coldValue) Release() {
	if v.released {
		v.m.w.violate("sim", "%s releases a cold value twice", v.m.id)
	}
	v.released = true
}

// serveRead answers from a view. With FaultDiskFails, some reads are slow, some are refused, and
// some fail, which stops the master. They are counted, so that no other draw changes.
func (r *reign) serveRead(e mastercore.ServeRead) {
	m, w := r.m, r.m.w
	answer := &message.StoreAnswer{Seq: e.Read.Seq, Viewed: true}
	var err error
	answer.Excerpts, answer.Reason, err = m.state.View().Excerpts(e.Framework, e.Instance, *e.Read.View)
	if err != nil {
		w.violate("sim", "%s cannot read a store: %v", m.id, err)
	}
	send := func() {
		if !r.ended {
			r.perform(mastercore.Send{Conn: e.Conn, Message: answer})
		}
	}
	m.viewReads++
	switch {
	case w.calm || w.cfg.Faults&FaultDiskFails == 0:
		send()
	case m.viewReads%7 == 0:
		w.after(0, func() {
			if !r.ended && w.spared(m) {
				w.note(m.id, "stops: a value file is damaged")
				m.kill()
				w.after(time.Second, m.restart)
			}
			send()
		})
	case m.viewReads%5 == 0:
		answer.Excerpts, answer.Reason = kvtable.Excerpts{}, offer.ReasonRegistryUnavailable
		send()
	default:
		w.after(time.Duration(m.viewReads%3)*time.Second, send)
	}
}
