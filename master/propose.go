package master

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/duty"
	"github.com/meros-project/meros/offer"
)

const (
	entryCommands = 1024
	maxHeld       = time.Millisecond // how long a busy loop may delay a write to batch it
)

// A proposer does group commit for one epoch. At most one entry is in flight; proposals that arrive
// meanwhile share the next entry, and so one disk flush. An entry is normally proposed only when
// the loop is idle (see betweenBatches): clients of one commit return together, and the first would
// otherwise get an entry to itself. propose_parts.go has the one exception.
type proposer struct {
	term   election.Term
	answer func(...mastercore.Event) // posts to the loop; never blocks
	encode func(registry.Entry) ([]byte, error)
	took   func(time.Duration, error) // called for each entry
	log    *slog.Logger

	mu    sync.Mutex
	queue []mastercore.Propose
	since time.Time // when the queue was last empty
	busy  bool      // an entry is in flight
}

// add queues proposals. It proposes an entry at once if the queue fills one or is older than
// maxHeld.
func (p *proposer) add(list []mastercore.Propose) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 {
		if len(list) == 0 {
			return
		}
		p.since = time.Now()
	}
	p.queue = append(p.queue, list...)
	if !p.busy && (len(p.queue) >= entryCommands || time.Since(p.since) > maxHeld) {
		p.flushLocked()
	}
}

// ready reports whether proposals are queued and no entry is in flight.
func (p *proposer) ready() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.busy && len(p.queue) > 0
}

// idle reports whether all proposals have been answered.
func (p *proposer) idle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.busy && len(p.queue) == 0
}

// flush proposes the next entry, unless one is in flight.
func (p *proposer) flush() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.flushLocked()
}

// flushLocked is flush with p.mu held. Term.Propose does not block.
func (p *proposer) flushLocked() {
	for !p.busy && len(p.queue) > 0 {
		if entries := p.encodeParts(p.queue[0]); entries != nil {
			p.proposeParts(p.queue[0], entries)
			p.drop(1)
			return
		}
		if batch, entry, ok := p.nextEntry(); ok {
			p.busy = true
			began := time.Now()
			p.term.Propose(entry, func(_ uint64, result any, err error) {
				p.took(time.Since(began), err)
				p.done(batch, result, err)
			})
		}
	}
}

// nextEntry takes as many proposals as fit into one entry. A proposal that does not fit by itself
// is refused as the registry would refuse it: no retry or other leader could commit it, so it must
// not end the epoch.
func (p *proposer) nextEntry() ([]mastercore.Propose, []byte, bool) {
	n, commands := 0, 0
	for n < len(p.queue) && (n == 0 || commands+len(p.queue[n].Commands) <= entryCommands) {
		if n > 0 && hasSeveralParts(p.queue[n]) {
			break
		}
		commands += len(p.queue[n].Commands)
		n++
	}
	for {
		e := registry.Entry{Reign: p.term.Reign()}
		for _, q := range p.queue[:n] {
			e.Commands = append(e.Commands, q.Commands...)
		}
		entry, err := p.encode(e)
		switch {
		case err == nil && len(entry) <= election.MaxEntry:
			batch := append([]mastercore.Propose(nil), p.queue[:n]...)
			p.drop(n)
			return batch, entry, true
		case n == 1:
			bad := offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("a registry write of %d bytes (allowed: at most %d)", len(entry), election.MaxEntry))
			if err != nil && !errors.As(err, &bad) {
				bad = offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("a registry write cannot be encoded: %v", err))
			}
			report := p.log.Error
			if bad.Reason == offer.ReasonUnsupported { // expected until every master has reported its level
				report = p.log.Warn
			}
			report("refused a registry write", "bytes", len(entry), "err", err, "commands", len(e.Commands))
			results := make([]registry.Result, len(e.Commands))
			for i := range results {
				results[i].Err = bad
			}
			p.answer(mastercore.Committed{Token: p.queue[0].Token, Results: results})
			p.drop(1)
			return nil, nil, false
		}
		n = (n + 1) / 2
	}
}

func (p *proposer) drop(n int) {
	clear(p.queue[:n])
	p.queue = p.queue[n:]
	if len(p.queue) == 0 {
		p.queue = nil
	}
}

// done posts the results of an entry's proposals. That wakes the loop, which proposes the next one.
func (p *proposer) done(batch []mastercore.Propose, result any, err error) {
	p.mu.Lock()
	p.busy = false
	p.mu.Unlock()
	results, ok := result.([]registry.Result)
	if err == nil && !ok {
		err = errors.New("the entry gave no results")
	}
	events := make([]mastercore.Event, len(batch))
	for i, q := range batch {
		if err != nil {
			events[i] = mastercore.NotCommitted{Token: q.Token, Unknown: !errors.Is(err, election.ErrDeposed) && !errors.Is(err, election.ErrTooLarge)}
			continue
		}
		events[i] = mastercore.Committed{Token: q.Token, Results: results[:len(q.Commands):len(q.Commands)]}
		results = results[len(q.Commands):]
	}
	p.answer(events...)
}

// commit commits one command in this epoch, bypassing the core.
func (ep *epoch) commit(ctx context.Context, op registry.Op) error {
	return ep.commitOnce(ctx, duty.RandomKey(), op)
}

// commitOnce is commit with an idempotency key.
func (ep *epoch) commitOnce(ctx context.Context, key registry.Key, op registry.Op) error {
	entry, err := ep.encode(registry.Entry{Reign: ep.term.Reign(), Commands: []registry.Command{{Key: key, Op: op}}})
	if err != nil {
		return err
	}
	type answer struct {
		results []registry.Result
		err     error
	}
	done := make(chan answer, 1)
	ep.term.Propose(entry, func(_ uint64, result any, err error) {
		results, _ := result.([]registry.Result)
		done <- answer{results, err}
	})
	select {
	case a := <-done:
		switch {
		case errors.Is(a.err, election.ErrUnknown):
			return lostLeadership()
		case a.err != nil || len(a.results) != 1:
			return ep.m.notLeading()
		case a.results[0].Err != nil:
			return a.results[0].Err
		}
		return nil
	case <-ctx.Done():
		return doubt.Because(ctx.Err())
	}
}
