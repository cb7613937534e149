package mastercore

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// storeQueue serializes a framework's store calls. One is in the log at a time, so that a busy
// framework cannot crowd out others. A correct session waits for each answer before its next call.
type storeQueue struct {
	inFlight bool
	queued   registry.Op // the latest call that arrived meanwhile, or nil
	call     storeCall   // the continuation of queued
}

// storeCall is the continuation of a store call. The answer waits for the commit (L2). This makes
// reads linearizable too, because a deposed master cannot commit.
type storeCall struct {
	n        uint32
	conn     ConnID
	instance offer.UUID
	seq      uint64
}

func (c *Core) commitStore(n uint32, f *framework, cn *conn, m *message.CommitStore) {
	op := &registry.CommitStore{Framework: f.info.ID, Instance: cn.instance, Seq: m.Seq, Part: m.Part, Last: m.Last, Commits: m.Commits,
		Limit: c.cfg.MaxStoreBytes, Total: c.cfg.MaxAllStoreBytes}
	if m.Limit > 0 {
		op.Limit = min(op.Limit, m.Limit)
	}
	c.callStore(n, f, cn, m.Seq, op, registry.ValidateCommitStore(op))
}

func (c *Core) readStore(n uint32, f *framework, cn *conn, m *message.ReadStore) {
	op := &registry.ReadStore{Framework: f.info.ID, Instance: cn.instance, Prefix: m.Prefix, From: m.From, One: m.One}
	c.callStore(n, f, cn, m.Seq, op, registry.ValidateReadStore(op))
}

func (c *Core) callStore(n uint32, f *framework, cn *conn, seq uint64, op registry.Op, bad *offer.Refusal) {
	if bad != nil {
		c.note(Note{Event: "call refused", Framework: f.info.ID, Reason: bad.Reason, Text: bad.Message})
		c.sendToFramework(f, &message.StoreAnswer{Seq: seq, Reason: bad.Reason})
		return
	}
	if f.store == nil {
		f.store = &storeQueue{}
	}
	call := storeCall{n, f.conn, cn.instance, seq}
	if f.store.inFlight {
		f.store.queued, f.store.call = op, call
		return
	}
	f.store.inFlight = true
	c.propose(&call, op)
}

func (p *storeCall) committed(c *Core, results []registry.Result) {
	f := c.frameworks.mut(p.n)
	if f.state != frameworkLive || f.store == nil {
		return
	}
	r := &results[0]
	if r.Err == nil && f.instance.IsZero() {
		f.instance = p.instance // the first to use the store
	}
	if f.conn == p.conn && f.conn != 0 {
		m := &message.StoreAnswer{Seq: p.seq}
		if r.Err != nil {
			m.Reason = r.Err.Reason
		} else if r.Store != nil {
			m.Outcomes, m.Entries, m.Next = r.Store.Outcomes, r.Store.Entries, r.Store.Next
		}
		c.sendToFramework(f, m)
	}
	s := f.store
	op, call := s.queued, s.call
	s.inFlight, s.queued = false, nil
	if op != nil && f.conn == call.conn {
		s.inFlight = true
		c.propose(&call, op)
	}
}
