// Package elector is an elector of one's own: masters elect whoever holds a lease in a store that they share, and keep the log there.
//
// store.go is what stands for the store, elector.go is the elector, and restore.go takes a backup.
package elector

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/election"
)

// An Elector is one master's part.
type Elector struct {
	s     *Store
	self  election.Peer
	terms chan election.Term
	ran   atomic.Bool
}

// New makes the elector of the master with this address.
func New(s *Store, address string) *Elector {
	return &Elector{s: s, self: election.Peer{ID: address, Address: address}, terms: make(chan election.Term)}
}

// Terms implements election.Elector, as do LeaderChanged, Leader and Run.
func (e *Elector) Terms() <-chan election.Term    { return e.terms }
func (e *Elector) LeaderChanged() <-chan struct{} { return e.s.watch() }
func (e *Elector) Leader() (election.Peer, bool)  { return e.s.leader() }

func (e *Elector) Run(ctx context.Context, env election.Env) (err error) {
	if e.ran.Swap(true) {
		return errors.New("elector: Run was called twice")
	}
	defer close(e.terms)
	base, err := e.s.open().restore(env.StateMachine)
	if err != nil {
		return err
	}
	t := &term{}                   // the present reign of this master, or the last attempt at one
	var offer chan<- election.Term // nil if there is none to be announced
	var ready time.Time            // when this master may lead again
	for over, leads, applied := false, false, 0; !over; {
		over = ctx.Err() != nil || err != nil
		switch now := time.Now(); {
		case over:
			e.s.release(t)
		case leads && !e.s.renew(t): // resigned, or taken by another while this master hung: others first
			leads, offer, ready = false, nil, now.Add(rest)
		case !leads && now.After(ready):
			t = &term{e: e, ended: make(chan struct{})}
			leads = e.s.take(t, env.Opening, func(_ uint64, result any, _ error) {
				if reign, ok := result.(uint64); ok {
					t.reign, offer = reign, e.terms
				}
			})
		}
		fresh, changed := e.s.read(applied)
		for _, r := range fresh {
			var result any
			if applied++; err == nil {
				result, err = env.StateMachine.Apply(base+uint64(applied), r.entry)
			}
			if r.by.e == e && err == nil {
				r.done(base+uint64(applied), result, nil)
			} else if r.by.e == e {
				r.done(0, nil, election.ErrUnknown)
			}
		}
		select {
		case offer <- t:
			offer = nil
		case <-changed:
		case <-time.After(rest):
		case <-ctx.Done():
		}
	}
	return err
}

// A term is one reign: the present one while it has the lease.
type term struct {
	e     *Elector
	reign uint64
	ended chan struct{}
}

func (t *term) Reign() uint64         { return t.reign }
func (t *term) Done() <-chan struct{} { return t.ended }

func (t *term) Propose(entry []byte, done func(uint64, any, error)) {
	if len(entry) > election.MaxEntry {
		go done(0, nil, election.ErrTooLarge)
	} else if !t.e.s.append(record{entry, t, done}) {
		go done(0, nil, election.ErrDeposed)
	}
}

func (t *term) Resign(context.Context) error {
	t.e.s.release(t)
	return nil
}
