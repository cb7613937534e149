// Package postgres elects the leader of a Meros cluster by a lease in PostgreSQL, and keeps the
// masters' log there.
package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/meros-project/meros/election"
)

// poll is the pause between two looks at the database.
const poll = 50 * time.Millisecond

// An Elector is one master's election.Elector.
type Elector struct {
	store store
	terms chan election.Term
	wake  chan struct{}
	ran   atomic.Bool

	mu      sync.Mutex
	leader  string
	changed chan struct{}

	// Only Run uses the remaining fields.
	env      election.Env
	term     *term // nil unless this master holds the lease
	renewed  time.Time
	deposed  time.Time
	reported time.Time
	announce chan<- election.Term // nil unless term is ready and has not been received
	applied  uint64
	waiting  map[uint64]outcome // by index: committed, and not yet applied here
}

// New returns an elector on a database that all masters share, one for each cluster. A silent leader
// is replaced after ttl, such as 10 s.
func New(db *pgxpool.Pool, ttl time.Duration) *Elector {
	return &Elector{store: store{db: db, ttl: ttl}, terms: make(chan election.Term), wake: make(chan struct{}, 1),
		changed: make(chan struct{}), waiting: map[uint64]outcome{}}
}

// Terms implements election.Elector, as do the other exported methods.
func (e *Elector) Terms() <-chan election.Term { return e.terms }

func (e *Elector) Leader() (election.Peer, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return election.Peer{ID: e.leader, Address: e.leader}, e.leader != ""
}

func (e *Elector) LeaderChanged() <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.changed
}

func (e *Elector) setLeader(address string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if address != e.leader {
		close(e.changed)
		e.leader, e.changed = address, make(chan struct{})
	}
}

func (e *Elector) Run(ctx context.Context, env election.Env) error {
	if e.ran.Swap(true) {
		return errors.New("postgres: Run was called twice")
	}
	e.env, e.store.holder = env, env.Advertise
	defer e.stop(ctx)
	if err := e.store.create(ctx); err != nil && ctx.Err() == nil {
		return fmt.Errorf("postgres: create the tables: %w", err)
	}
	for ctx.Err() == nil {
		if e.term != nil {
			e.lead(ctx)
		}
		// While the database is away nobody leads, and the masters wait.
		holder, entries, err := e.store.read(ctx, e.applied)
		e.report(ctx, err)
		e.setLeader(holder)
		if err == nil && e.applied == 0 { // after the read, because no seed can follow an entry
			if err := e.restoreSeed(ctx); ctx.Err() != nil {
				return nil
			} else if err != nil {
				return fmt.Errorf("postgres: read the restored state: %w", err)
			}
		}
		if err := e.apply(entries); err != nil {
			return err
		}
		if _, full := firstBatch(entries); full {
			continue
		}
		rested := time.Since(e.deposed) > 4*poll // a master that has resigned lets the others go first
		if vacant := err == nil && holder == ""; vacant && rested && e.term == nil {
			e.campaign(ctx)
		}
		select {
		case e.announce <- e.term:
			e.announce = nil
		case <-e.wake:
		case <-time.After(poll):
		case <-ctx.Done():
		}
	}
	return nil
}

// report logs a failure of the database, at most once in each ttl.
func (e *Elector) report(ctx context.Context, err error) {
	harmless := err == nil || errors.Is(err, errFenced) || ctx.Err() != nil
	if !harmless && e.env.Logger != nil && time.Since(e.reported) > e.store.ttl {
		e.reported = time.Now()
		e.env.Logger.Warn("a call of the database failed; will try again", "err", err)
	}
}

// campaign takes the lease together with the opening entry. The term is announced when that is applied.
func (e *Elector) campaign(ctx context.Context) {
	t := &term{token: rand.Text(), wake: e.wake, ended: make(chan struct{})}
	index, err := e.store.append(ctx, t.token, true, [][]byte{e.env.Opening()})
	if err != nil {
		e.report(ctx, err)
		return
	}
	e.term, e.renewed = t, time.Now()
	e.waiting[index] = func(_ uint64, result any, _ error) {
		if reign, ok := result.(uint64); ok && e.term == t {
			t.reign, e.announce = reign, e.terms
		}
	}
	t.nudge()
}

// lead commits a batch of the queued proposals in one statement, which also renews the lease.
func (e *Elector) lead(ctx context.Context) {
	entries, dones, over := e.term.take()
	if over {
		e.stepDown(ctx, dones, election.ErrDeposed)
		return
	}
	if len(entries) == 0 && time.Since(e.renewed) < e.store.ttl/4 {
		return
	}
	switch first, err := e.store.append(ctx, e.term.token, false, entries); {
	case errors.Is(err, errFenced):
		e.stepDown(ctx, dones, election.ErrDeposed)
	case err != nil: // the statement may have committed
		e.report(ctx, err)
		e.stepDown(ctx, dones, election.ErrUnknown)
	default:
		e.renewed = time.Now()
		for i, done := range dones {
			e.waiting[first+uint64(i)] = done
		}
	}
}

// stepDown ends the term. Taken are proposals that have left its queue, and get the outcome err.
func (e *Elector) stepDown(ctx context.Context, taken []outcome, err error) {
	e.term.end()
	for _, done := range taken {
		done(0, nil, err)
	}
	for _, done := range e.term.drain() {
		done(0, nil, election.ErrDeposed)
	}
	e.store.release(ctx, e.term.token)
	e.term, e.announce = nil, nil
	e.deposed = time.Now()
}

func (e *Elector) apply(entries [][]byte) error {
	for _, entry := range entries {
		e.applied++
		result, err := e.env.StateMachine.Apply(e.applied, entry)
		if err != nil {
			return fmt.Errorf("postgres: apply entry %d: %w", e.applied, err)
		}
		if done := e.waiting[e.applied]; done != nil {
			delete(e.waiting, e.applied)
			done(e.applied, result, nil)
		}
	}
	return nil
}

func (e *Elector) stop(ctx context.Context) {
	if e.term != nil {
		e.stepDown(ctx, nil, nil)
	}
	for _, done := range e.waiting {
		done(0, nil, election.ErrUnknown)
	}
	e.setLeader("")
	close(e.terms)
}
