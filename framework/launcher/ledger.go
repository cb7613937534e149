package launcher

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// A ledger is what has come up and is not written down by the user yet, and what waits behind it. Outcomes are counted from the first one on.
type ledger struct {
	outcomes []core.Outcome // in order
	written  uint64         // the number of the last one that is written down
	telling  int            // so many of outcomes are in the user's hands
	turn     uint64         // counts the times that outcomes were handed over, to know a late answer
	answered bool           // what is in the user's hands has its answer
	answer   error
	behind   []deferred // in order
	pending  map[offer.TaskID]struct{}
	plain    int                    // of behind: accepts of plain offers, revives and suppresses
	demands  map[offer.DemandID]int // of behind: accepts and changes, by demand
}

// A deferred waits until everything up to an outcome is written down.
type deferred struct {
	after  uint64
	effect core.Effect  // nil: status is acknowledged
	status offer.Status // held by the session
}

// last is the number of the last outcome that has come up.
func (b *ledger) last() uint64 { return b.written + uint64(len(b.outcomes)) }

// after has something wait for all that has come up. Without any of it, it is for the caller to do at once.
func (b *ledger) after(d deferred) bool {
	d.after = b.last()
	if d.after == b.written && len(b.behind) == 0 {
		return false
	}
	b.behind = append(b.behind, d)
	b.count(d.effect, 1)
	return true
}

// count adds n to the counts of deferred effects that later ones must not overtake.
func (b *ledger) count(e core.Effect, n int) {
	add := func(id offer.DemandID) {
		b.demands[id] += n
		if b.demands[id] == 0 {
			delete(b.demands, id)
		}
	}
	switch e := e.(type) {
	case core.Suppress, core.Revive:
		b.plain += n
	case core.Accept:
		if e.Demand == "" {
			b.plain += n
		} else {
			add(e.Demand)
		}
	case core.Declare:
		for i := range e.Demands {
			add(e.Demands[i].ID)
		}
		for _, id := range e.Withdraw {
			add(id)
		}
	}
}

// split separates the changes of demands that have a deferred effect from the others.
func (b *ledger) split(e core.Declare) (now, later core.Declare) {
	part := func(id offer.DemandID) *core.Declare {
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

// launches notes which attempts wait to be launched: before, nobody but the ledger knows of them.
func (b *ledger) launches(tasks []offer.Task, wait bool) {
	for i := range tasks {
		if wait {
			b.pending[tasks[i].ID] = struct{}{}
		} else {
			delete(b.pending, tasks[i].ID)
		}
	}
}

// wrote takes the first n outcomes off.
func (b *ledger) wrote(n int) {
	b.outcomes = slices.Delete(b.outcomes, 0, n)
	b.written += uint64(n)
}

// tell hands over what has come up, when nothing is in the user's hands, and follows the answer. False means that there is nothing more to do now.
func (l *Launcher) tell(ctx context.Context) bool {
	b := &l.ledger
	if b.telling == 0 {
		if len(b.outcomes) == 0 || l.tellAt.After(l.now()) {
			return false
		}
		l.tellAt = time.Time{}
		l.handOver(ctx)
		return true
	}
	if !b.answered {
		return false
	}
	n, err := b.telling, b.answer
	b.telling, b.answered, b.answer = 0, false, nil
	if err != nil {
		l.log.Warn("failed to persist outcomes; they will be delivered again", "count", n, "err", err)
		l.tellAt = l.now().Add(l.cfg.TellAgain)
		return false
	}
	b.wrote(n)
	l.follow()
	return true
}

// follow does what has waited for what is written down now.
func (l *Launcher) follow() {
	b := &l.ledger
	for len(b.behind) > 0 && b.behind[0].after <= b.written {
		d := b.behind[0]
		b.behind[0] = deferred{}
		if b.behind = b.behind[1:]; len(b.behind) == 0 {
			b.behind = nil
		}
		b.count(d.effect, -1)
		if d.effect == nil {
			l.note("acknowledge", l.session.Acknowledge(d.status))
		} else {
			l.do(d.effect)
		}
	}
}

// handOver gives everything to the user's function. The lock is not held while it runs.
func (l *Launcher) handOver(ctx context.Context) {
	b := &l.ledger
	b.turn++
	b.telling = len(b.outcomes)
	outcomes, turn := b.outcomes[:b.telling:b.telling], b.turn
	l.mu.Unlock()
	defer l.mu.Lock()
	switch {
	case l.cfg.OnOutcomes != nil:
		l.cfg.OnOutcomes(l, append([]core.Outcome(nil), outcomes...), func(err error) { l.done(turn, err) })
	case l.cfg.OnOutcome != nil:
		l.one(ctx, turn, outcomes)
	default:
		l.done(turn, nil)
	}
}

// one tells outcomes one at a time. Those before one that fails are not told again.
func (l *Launcher) one(ctx context.Context, turn uint64, outcomes []core.Outcome) {
	for i := range outcomes {
		if err := l.cfg.OnOutcome(ctx, l, outcomes[i]); err != nil {
			l.mu.Lock()
			l.ledger.wrote(i)
			l.ledger.telling -= i
			l.mu.Unlock()
			l.done(turn, err)
			return
		}
	}
	l.done(turn, nil)
}

// done is the user's answer, which may come at any time and from anywhere.
func (l *Launcher) done(turn uint64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if b := &l.ledger; b.turn == turn && b.telling > 0 && !b.answered {
		b.answered, b.answer = true, err
		l.rouse()
	}
}

// untold is the error that ends the session when more waits to be told than may.
func (l *Launcher) untold() error {
	if n := len(l.ledger.outcomes); n > l.cfg.MaxUntold {
		return fmt.Errorf("launcher: Config.MaxUntold %d: %d outcomes wait to be persisted", l.cfg.MaxUntold, n)
	}
	return nil
}
