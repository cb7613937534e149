package master

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/mastercore"
	"github.com/meros-project/meros/internal/registry"
	"github.com/meros-project/meros/offer"
)

const (
	entryCommands = 1024
	maxHeld       = time.Millisecond // that a write waits for others to share an entry with while the loop has work
)

// A proposer writes to the log for one reign, one entry at a time. What is proposed while an entry is on its way queues, and shares the next one:
// the more there is to write, the more one flush of the disks carries. For the same reason an entry is filled when the loop has nothing else to
// do, see reign.pause: those who have just heard of their commit come back together, and the first of them would else go alone.
type proposer struct {
	term   election.Term
	answer func(...mastercore.Event) // posts to the loop; never blocks
	encode func(registry.Entry) ([]byte, error)
	took   func(time.Duration, error) // is told of each entry
	log    *slog.Logger

	mu    sync.Mutex
	queue []mastercore.Propose
	since time.Time // when the queue was last empty
	busy  bool      // an entry is on its way
}

// add queues the proposals of one batch of effects, if there are any. An entry is filled if there is enough for one, or has been something for long.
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
		p.fill()
	}
}

// ready reports whether there is something to write and no entry on its way.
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

// pump fills an entry from the queue.
func (p *proposer) pump() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fill()
}

// fill is pump with the lock held. Term.Propose does not block.
func (p *proposer) fill() {
	for !p.busy && len(p.queue) > 0 {
		if batch, entry, ok := p.next(); ok {
			p.busy = true
			began := time.Now()
			p.term.Propose(entry, func(_ uint64, result any, err error) {
				p.took(time.Since(began), err)
				p.done(batch, result, err)
			})
		}
	}
}

// next cuts proposals for one entry off the queue, as many as fit. One that does not fit by itself is refused like one that the registry does
// not take: it would not fit at another attempt or under another leader either, and must not end a reign.
func (p *proposer) next() ([]mastercore.Propose, []byte, bool) {
	n, commands := 0, 0
	for n < len(p.queue) && (n == 0 || commands+len(p.queue[n].Commands) <= entryCommands) {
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
			p.log.Error("refused a registry write", "bytes", len(entry), "err", err, "commands", len(e.Commands))
			bad := offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("a registry write of %d bytes (allowed: at most %d)", len(entry), election.MaxEntry))
			if err != nil && !errors.As(err, &bad) {
				bad = offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("a registry write cannot be encoded: %v", err))
			}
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
	if p.queue = p.queue[n:]; len(p.queue) == 0 {
		p.queue = nil
	}
}

// done answers for what was in an entry. That wakes the loop, which fills the next one.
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
