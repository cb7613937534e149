package master

import (
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/registry"
)

// hasSeveralParts reports whether a proposal only stages parts of a large store commit. Unlike any
// other, it need not be atomic: the session starts over if a part is missing.
func hasSeveralParts(q mastercore.Propose) bool {
	for _, c := range q.Commands {
		if op, is := c.Op.(*registry.CommitStore); !is || op.Last {
			return false
		}
	}
	return len(q.Commands) > 1
}

// encodeParts returns an entry for each part. It returns nil for any other proposal, and for one
// that nextEntry must refuse.
func (p *proposer) encodeParts(q mastercore.Propose) [][]byte {
	if !hasSeveralParts(q) {
		return nil
	}
	var entries [][]byte
	for part := range slices.Chunk(q.Commands, 1) {
		entry, err := p.encode(registry.Entry{Reign: p.term.Reign(), Commands: part})
		if err != nil || len(entry) > election.MaxEntry {
			return nil
		}
		entries = append(entries, entry)
	}
	return entries
}

// proposeParts proposes all entries at once, so that they share round trips and flushes, and answers
// when each has its result. p.mu is held.
func (p *proposer) proposeParts(q mastercore.Propose, entries [][]byte) {
	p.busy = true
	began := time.Now()
	var (
		mu      sync.Mutex
		pending = len(entries)
		results = make([]registry.Result, len(entries))
		failure error
	)
	for i, entry := range entries {
		p.term.Propose(entry, func(_ uint64, result any, err error) {
			p.took(time.Since(began), err)
			mu.Lock()
			defer mu.Unlock()
			applied, _ := result.([]registry.Result)
			if err == nil && len(applied) == 1 {
				results[i] = applied[0]
			} else {
				failure = election.ErrUnknown // other parts may be in the log
			}
			pending--
			if pending == 0 {
				p.done([]mastercore.Propose{q}, results, failure)
			}
		})
	}
}
