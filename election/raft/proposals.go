package raft

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"sync/atomic"

	hraft "github.com/hashicorp/raft"
	"github.com/meros-project/meros/election"
)

// maxBytesInFlight bounds one write to the log, and what a slow follower must receive before a commit.
const maxBytesInFlight = 16 << 20

// A term is one reign (leader epoch) of this master. It implements election.Term.
//
// submitLoop passes proposals to the library in order, and blocks while Config.MaxInFlight or
// maxBytesInFlight await their result.
// collectLoop delivers the results in the same order. Invariant: the callback of
// every proposal is called exactly once.
type term struct {
	e        *Elector
	reign    uint64
	raftTerm uint64
	ended    chan struct{}

	mu        sync.Mutex // guards closed and queue
	closed    bool
	queue     []proposal // not yet taken by submitLoop
	wake      chan struct{}
	submitted chan *inFlight
	workers   sync.WaitGroup

	bytesInFlight atomic.Int64
	collected     chan struct{} // has a token when bytesInFlight has fallen

	unansweredMu sync.Mutex
	unanswered   map[*inFlight]struct{}
	abandoned    chan struct{} // closed once abandon has emptied unanswered

	finished atomic.Bool // every result was delivered
}

type proposal struct {
	entry hraft.Log
	done  func(uint64, any, error)
}

// An inFlight is a proposal that the library has. The code that removes it from term.unanswered
// calls done.
type inFlight struct {
	future hraft.ApplyFuture
	size   int64
	done   func(uint64, any, error)
}

func newTerm(e *Elector, reign, raftTerm uint64) *term {
	t := &term{
		e: e, reign: reign, raftTerm: raftTerm, ended: make(chan struct{}), wake: make(chan struct{}, 1),
		submitted: make(chan *inFlight, e.cfg.MaxInFlight), unanswered: map[*inFlight]struct{}{}, collected: make(chan struct{}, 1),
		abandoned: make(chan struct{}),
	}
	t.workers.Go(t.submitLoop)
	t.workers.Go(t.collectLoop)
	return t
}

// Reign implements election.Term.
func (t *term) Reign() uint64 { return t.reign }

// Done implements election.Term.
func (t *term) Done() <-chan struct{} { return t.ended }

// Propose implements election.Term.
func (t *term) Propose(entry []byte, done func(uint64, any, error)) {
	if len(entry) > election.MaxEntry {
		go done(0, nil, election.ErrTooLarge)
		return
	}
	p := proposal{newEntry(entry), done}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		go done(0, nil, election.ErrDeposed)
		return
	}
	t.queue = append(t.queue, p)
	select {
	case t.wake <- struct{}{}:
	default:
	}
}

// Resign implements election.Term.
func (t *term) Resign(ctx context.Context) error {
	t.end()
	t.e.signalChange()
	if t.e.countVoters() < 2 {
		return nil
	}
	return t.e.transferToBest(ctx)
}

// end ends the reign. Queued proposals fail with ErrDeposed, and those in flight still get their
// result from the library.
func (t *term) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.closed = true
		close(t.ended)
	}
}

func (t *term) hasEnded() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.closed
}

// submitLoop passes queued proposals to the library, until the term has ended and the queue is
// empty.
func (t *term) submitLoop() {
	defer close(t.submitted)
	for {
		select {
		case <-t.wake:
		case <-t.ended:
		}
		t.mu.Lock()
		queue, over := t.queue, t.closed
		t.queue = nil
		t.mu.Unlock()
		for _, p := range queue {
			f := &inFlight{done: p.done, size: int64(len(p.entry.Data))}
			if !t.admit(f) {
				p.done(0, nil, election.ErrDeposed)
				continue
			}
			f.future = t.e.raft.ApplyLog(p.entry, 0)
			t.bytesInFlight.Add(f.size)
			t.submitted <- f
			for t.bytesInFlight.Load() >= maxBytesInFlight {
				<-t.collected
			}
		}
		if over && len(queue) == 0 {
			return
		}
	}
}

// admit waits out a leadership transfer and records f as unanswered, unless the reign has ended.
func (t *term) admit(f *inFlight) bool {
	if !t.e.gate.enter(t.ended) {
		return false
	}

	t.unansweredMu.Lock()
	defer t.unansweredMu.Unlock()
	select {
	case <-t.ended: // abandon ends the reign before it takes the lock
		t.e.gate.leave()
		return false
	default:
		t.unanswered[f] = struct{}{}
		return true
	}
}

// collectLoop delivers the result of each submitted proposal. ErrDeposed promises that the entry is
// not in the log, so every doubtful case is ErrUnknown.
func (t *term) collectLoop() {
	defer t.finished.Store(true)
	for f := range t.submitted {
		err := awaitFuture(f.future, t.abandoned)
		t.e.gate.leave()
		t.bytesInFlight.Add(-f.size)
		select {
		case t.collected <- struct{}{}:
		default:
		}
		if !t.takeUnanswered(f) {
			continue
		}
		switch {
		case err != nil && f.future.Index() > 0: // it was in the log
			f.done(0, nil, election.ErrUnknown)
		case errors.Is(err, hraft.ErrNotLeader), errors.Is(err, hraft.ErrEnqueueTimeout), errors.Is(err, hraft.ErrRaftShutdown):
			f.done(0, nil, election.ErrDeposed)
		case err != nil:
			f.done(0, nil, election.ErrUnknown)
		default:
			o, ok := f.future.Response().(applyResult)
			if !ok || o.err != nil {
				f.done(0, nil, election.ErrUnknown)
				continue
			}
			f.done(f.future.Index(), o.result, nil)
		}
	}
}

// awaitFuture returns a future's error, or ErrRaftShutdown once giveUp is closed. The library never
// answers what it has queued when it stops. Its futures have a channel for that, which ApplyLog leaves
// nil and only reflection can reach.
func awaitFuture(f hraft.Future, giveUp chan struct{}) error {
	future := reflect.ValueOf(f)
	if future.Kind() != reflect.Pointer { // it has failed already
		return f.Error()
	}

	// The lookup takes two steps, because FieldByName allocates for a promoted field.
	if deferred := future.Elem().FieldByName("deferError"); deferred.Kind() == reflect.Struct {
		if channel := deferred.FieldByName("ShutdownCh"); channel.CanSet() {
			channel.Set(reflect.ValueOf(giveUp))
		}
	}
	return f.Error()
}

// takeUnanswered reports whether the caller is the one to answer f.
func (t *term) takeUnanswered(f *inFlight) bool {
	t.unansweredMu.Lock()
	defer t.unansweredMu.Unlock()
	_, ok := t.unanswered[f]
	delete(t.unanswered, f)
	return ok
}

// abandon ends the reign and fails all of its proposals. It is for a library that will never answer
// them, because its disk hangs or it has stopped.
func (t *term) abandon() {
	t.end()
	t.unansweredMu.Lock()
	left := t.unanswered
	t.unanswered = map[*inFlight]struct{}{}
	t.unansweredMu.Unlock()
	close(t.abandoned) // not earlier, or collectLoop would answer ErrDeposed for entries in the log
	for f := range left {
		f.done(0, nil, election.ErrUnknown)
	}
	t.mu.Lock()
	queue := t.queue
	t.queue = nil
	t.mu.Unlock()
	for _, p := range queue {
		p.done(0, nil, election.ErrDeposed)
	}
}
