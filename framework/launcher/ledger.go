package launcher

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/offer"
)

// A ledger holds the outcomes that are not persisted yet, and the effects and acknowledgements that
// must wait for them. Outcomes are numbered from 1, and are delivered in batches: first to
// the user's callback, so that it sees each at least once, and then to the queue if there is one.
// The queue may have several batches, so that each outcome gets into the next commit.
type ledger struct {
	keySeed string // from which setKeys derives the keys of the accepts; empty until the first

	outcomes []core.Outcome // in order
	written  uint64         // the number of the last outcome that is persisted
	queued   int            // how many of outcomes the queue has
	stored   int            // how many of those it has stored
	inFlight int            // how many of the following ones the present batch has
	batches  uint64         // counts the batches, to recognize a late answer
	answered bool           // the callback has answered, with answer
	answer   error

	behind  []deferred                // in order
	pending map[offer.TaskID]struct{} // the attempts that behind launches
	plain   int                       // in behind: accepts of plain offers, joins, revives and suppresses
	demands map[offer.DemandID]int    // in behind: accepts and changes, by demand
}

// A deferred waits until the outcomes up to a number are persisted.
type deferred struct {
	after  uint64
	effect launchercore.Effect // if nil, update is acknowledged
	update launchercore.Event  // the launchercore.Updated of a status that the session holds
}

// last returns the number of the newest outcome.
func (b *ledger) last() uint64 { return b.written + uint64(len(b.outcomes)) }

// postpone makes d wait for all outcomes so far. It returns false if there is nothing to wait for.
func (b *ledger) postpone(d deferred) bool {
	d.after = b.last()
	if d.after == b.written && len(b.behind) == 0 {
		return false
	}
	b.behind = append(b.behind, d)
	b.count(d.effect, 1)
	return true
}

// count adds n to the counts of deferred effects that later ones must not overtake.
func (b *ledger) count(e launchercore.Effect, n int) {
	add := func(id offer.DemandID) {
		b.demands[id] += n
		if b.demands[id] == 0 {
			delete(b.demands, id)
		}
	}
	switch e := e.(type) {
	case launchercore.Suppress, launchercore.Revive, launchercore.Join:
		b.plain += n
	case launchercore.Accept:
		if e.Demand == "" {
			b.plain += n
		} else {
			add(e.Demand)
		}
	case launchercore.Declare:
		for i := range e.Demands {
			add(e.Demands[i].ID)
		}
		for _, id := range e.Withdraw {
			add(id)
		}
	}
}

// split separates the changes of demands that have a deferred effect from the others.
func (b *ledger) split(e launchercore.Declare) (now, later launchercore.Declare) {
	part := func(id offer.DemandID) *launchercore.Declare {
		if b.demands[id] > 0 {
			return &later
		}
		return &now
	}
	for _, d := range e.Demands {
		p := part(d.ID)
		p.Demands = append(p.Demands, d)
	}
	for _, id := range e.Withdraw {
		p := part(id)
		p.Withdraw = append(p.Withdraw, id)
	}
	return now, later
}

// setPending notes whether attempts wait to be launched. The master does not know such an attempt.
func (b *ledger) setPending(tasks []offer.Task, pending bool) {
	for i := range tasks {
		if pending {
			b.pending[tasks[i].ID] = struct{}{}
		} else {
			delete(b.pending, tasks[i].ID)
		}
	}
}

// markPersisted drops the first n outcomes. Only the handlers' goroutine may do that, because it
// reads them without the lock during a callback.
func (b *ledger) markPersisted(n int) {
	b.outcomes = slices.Delete(b.outcomes, 0, n)
	b.written += uint64(n)
}

// mayBeginBatch reports whether there are new outcomes, and their receivers are ready for them.
func (l *Launcher) mayBeginBatch() bool {
	b, ld := &l.ledger, l.leader()
	switch {
	case b.inFlight > 0 || len(b.outcomes) == b.queued:
		return false
	case l.durable == nil:
		return true
	case !ld.serving():
		return false
	case l.hasCallback(): // each call tells the user that the batch before it is stored
		return b.queued == 0
	}
	return ld.queue.TakesOutcomes(l.latest())
}

func (l *Launcher) hasCallback() bool { return l.cfg.OnOutcomes != nil || l.cfg.OnOutcome != nil }

// deliverOutcomes takes the present batch one stage further, or begins the next. It returns false if
// there is nothing to do now.
func (l *Launcher) deliverOutcomes(ctx context.Context) bool {
	b := &l.ledger
	if b.stored > 0 {
		b.markPersisted(b.stored)
		b.queued -= b.stored
		b.stored = 0
		l.performDeferred()
		return true
	}

	if b.inFlight == 0 {
		if !l.mayBeginBatch() || !l.deliverAt.IsZero() && l.deliverAt.After(l.now()) {
			return false
		}
		l.deliverAt = time.Time{}
		l.callUser(ctx)
		return true
	}
	if !b.answered {
		return false
	}

	n, err := b.inFlight, b.answer
	b.inFlight = 0
	b.answered, b.answer = false, nil
	if err == nil && l.durable != nil {
		batch := b.outcomes[b.queued : b.queued+n]
		b.queued += n
		l.leader().step(queue.Observed{Outcomes: batch})
		return true
	}
	if err != nil {
		l.log.Warn("failed to persist outcomes; they will be delivered again", "count", n, "err", err)
		l.deliverAt = l.now().Add(l.cfg.TellAgain)
		return false
	}
	b.markPersisted(n)
	l.performDeferred()
	return true
}

// performDeferred does what has waited for the outcomes that are persisted now.
func (l *Launcher) performDeferred() {
	b := &l.ledger
	for len(b.behind) > 0 && b.behind[0].after <= b.written {
		d := b.behind[0]
		b.behind[0] = deferred{}
		b.behind = b.behind[1:]
		b.count(d.effect, -1)
		if d.effect == nil {
			l.note("acknowledge", l.session.Acknowledge(d.update.(launchercore.Updated).Status))
		} else {
			l.do(d.effect)
		}
	}
}

// callUser begins a batch of all new outcomes. The lock is not held while the user's callback runs.
func (l *Launcher) callUser(ctx context.Context) {
	b := &l.ledger
	b.batches++
	b.inFlight = len(b.outcomes) - b.queued
	if !l.hasCallback() {
		b.answered = true
		return
	}
	outcomes, batch := slices.Clip(b.outcomes[b.queued:]), b.batches
	l.mu.Unlock()
	defer l.mu.Lock()
	if l.cfg.OnOutcomes != nil {
		l.cfg.OnOutcomes(l, plain.Clone(outcomes), func(err error) { l.userAnswered(batch, err) })
	} else {
		l.userAnswered(batch, l.callOnOutcome(ctx, outcomes))
	}
}

// callOnOutcome delivers outcomes one at a time. Without a store, those before one that fails count
// as persisted. With a store they still have to be stored, so the whole batch is delivered again.
func (l *Launcher) callOnOutcome(ctx context.Context, outcomes []core.Outcome) error {
	for i := range outcomes {
		err := l.cfg.OnOutcome(ctx, l, plain.Clone(outcomes[i]))
		if err != nil && l.durable == nil {
			l.mu.Lock()
			l.ledger.markPersisted(i)
			l.ledger.inFlight -= i
			l.mu.Unlock()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// userAnswered takes the callback's answer, which may come at any time and on any goroutine.
func (l *Launcher) userAnswered(batch uint64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if b := &l.ledger; b.batches == batch && b.inFlight > 0 && !b.answered {
		b.answered, b.answer = true, err
		l.schedule()
	}
}

// checkBacklog returns the error that ends the session when too many outcomes are not persisted.
func (l *Launcher) checkBacklog() error {
	if n := len(l.ledger.outcomes); n > l.cfg.MaxUntold {
		return fmt.Errorf("launcher: Config.MaxUntold %d: %d outcomes wait to be persisted", l.cfg.MaxUntold, n)
	}
	return nil
}
