package framework

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// CommitStore applies all changes to the framework's store in the masters' log, or none. Admits marks
// changes that add new work. Masters refuse those before the store is full, and while they are short
// of memory or disk, so that accepted work has room to end.
//
// Done is called once, as a handler, in the order of the calls. If the session ends first, the
// reason is ReasonShuttingDown, or ReasonFrameworkConflict after a takeover, and the changes may
// have been applied.
func (c privateCalls) CommitStore(changes []keyvalue.Change, admits bool, done func(kvtable.Outcome)) {
	c.s.callStore(func(token uint64) message.Message {
		return &message.CommitStore{Seq: token, Last: true, Commits: [][]keyvalue.Change{changes}, Admits: admits}
	}, func(m *message.StoreAnswer) {
		if len(m.Outcomes) == 0 {
			done(kvtable.Outcome{Reason: m.Reason})
			return
		}
		done(m.Outcomes[0])
	})
}

// ListStore reads the entries whose keys begin with prefix or, if one is set, the entry whose key is
// prefix. Done is called as in CommitStore, with ReasonNone on success.
func (c privateCalls) ListStore(prefix string, one bool, done func([]keyvalue.Entry, offer.Reason)) {
	c.s.callStore(func(token uint64) message.Message {
		return &message.ReadStore{Seq: token, Prefix: prefix, One: one}
	}, func(m *message.StoreAnswer) { done(m.Entries, m.Reason) })
}

// ViewStore reads parts of values from the leading master, without its log. It sees each commit that
// has been answered, if this session has used ListStore before. Done is called as in ListStore, but
// in no order with other calls.
func (c privateCalls) ViewStore(q kvtable.Query, done func(kvtable.Excerpts, offer.Reason)) {
	c.s.callStore(func(token uint64) message.Message {
		return &message.ReadStore{Seq: token, View: plain.Clone(&q)}
	}, func(m *message.StoreAnswer) { done(m.Excerpts, m.Reason) })
}

// AnswerStore calls f once, as a handler. If the session ends first, f is called on another
// goroutine with the reason, as in CommitStore. It lets an in-process store answer like one in the
// cluster.
func (c privateCalls) AnswerStore(f func(offer.Reason)) {
	token := c.s.store.add(func(m *message.StoreAnswer) { f(m.Reason) })
	c.s.After(0, func(context.Context, *Session) error {
		c.s.store.answer(&message.StoreAnswer{Seq: token})
		return nil
	})
	c.s.store.sent(token, nil)
}

// storeCalls are the calls of the store that wait for an answer. While the session runs they are answered by the handlers' goroutine, before and after by
// one that lives as long as there is something to say.
type storeCalls struct {
	mu      sync.Mutex
	last    uint64 // token
	waiting map[uint64]func(*message.StoreAnswer)
	over    bool         // no call is answered by a master any more
	reason  offer.Reason // why
	failed  []func(*message.StoreAnswer)
	telling bool // those that have failed
	told    sync.Cond
	exit    error // of the first of their callbacks that has exited its goroutine
}

func (s *Session) callStore(call func(token uint64) message.Message, answered func(*message.StoreAnswer)) {
	token := s.store.add(answered)
	s.store.sent(token, s.call(call(token)))
}

func (c *storeCalls) add(answered func(*message.StoreAnswer)) (token uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last++
	if c.waiting == nil {
		c.waiting = map[uint64]func(*message.StoreAnswer){}
	}
	c.waiting[c.last] = answered
	return c.last
}

// sent sees to it that a call is answered that came too late. The loop may have taken it as its last, and not looked at it.
func (c *storeCalls) sent(token uint64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil || c.over {
		c.fail(token)
	}
}

// answer calls back; handlers only.
func (c *storeCalls) answer(m *message.StoreAnswer) {
	c.mu.Lock()
	answered := c.waiting[m.Seq]
	delete(c.waiting, m.Seq)
	c.mu.Unlock()
	if answered != nil {
		answered(m)
	}
}

// fail has a call told that the session does not run, if it is not answered yet. With mu held.
func (c *storeCalls) fail(token uint64) {
	answered := c.waiting[token]
	if answered == nil {
		return
	}
	delete(c.waiting, token)
	c.failed = append(c.failed, answered)
	if !c.telling {
		c.telling = true
		go c.tellFailed()
	}
}

func (c *storeCalls) tellFailed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.failed) > 0 {
		batch, reason := c.failed, c.reason
		if c.failed = nil; reason == offer.ReasonNone {
			reason = offer.ReasonShuttingDown
		}
		c.mu.Unlock()
		var exit error
		for _, answered := range batch {
			exit = cmp.Or(exit, goexit.Await(func() error {
				answered(&message.StoreAnswer{Reason: reason})
				return nil
			}))
		}
		c.mu.Lock()
		c.exit = cmp.Or(c.exit, exit)
	}
	c.telling = false
	if c.told.L != nil {
		c.told.Broadcast()
	}
}

// end answers what is left when the session is over, and returns when that is done.
func (c *storeCalls) end(outcome error) (exit error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.told.L, c.over = &c.mu, true
	var refusal *offer.Refusal
	if errors.As(outcome, &refusal) && refusal.Reason == offer.ReasonFrameworkConflict {
		c.reason = refusal.Reason
	}
	for _, token := range slices.Sorted(maps.Keys(c.waiting)) {
		c.fail(token)
	}
	for c.telling {
		c.told.Wait()
	}
	return c.exit
}
