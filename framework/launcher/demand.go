package launcher

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/offer"
)

// Preempted reports whether a status says that the task was ended to make room for other work.
func Preempted(st offer.Status) bool { return launchercore.Preempted(st) }

// SetBudget changes the disruption budget of the tasks whose Task.Budget has b.Name, including
// those that run already. A MinRunning of zero lifts it. The Launcher keeps the budget for later
// leaders and sessions, and it may be called before Run.
func (l *Launcher) SetBudget(b offer.Budget) error {
	if b.Name == "" {
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf(`launcher: Budget.Name "": must have 1 to %d bytes`, offer.MaxText))
	}
	if err := b.Validate(); err != nil {
		return offer.Refuse(offer.ReasonInvalidField, "launcher: "+err.Error())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if old, known := l.budgets[b.Name]; known && old == b {
		return nil
	}
	// A zero overrides what the tasks were launched with, so it is kept while there is room.
	if b.MinRunning == 0 && len(l.budgets) >= offer.MaxDemands {
		delete(l.budgets, b.Name)
	} else {
		l.budgets[b.Name] = b
	}
	if l.session != nil {
		l.note("set budget", l.session.SetBudget(b))
	}
	return nil
}

// sendBudgets gives a new session all budgets.
func (l *Launcher) sendBudgets() {
	for _, name := range slices.Sorted(maps.Keys(l.budgets)) {
		l.note("set budget", l.session.SetBudget(l.budgets[name]))
	}
}

// declare sends changed demands. One that the session refuses, such as a group that is too large
// for a gang, is reported to the core, which then uses plain offers for it.
func (l *Launcher) declare(e launchercore.Declare) {
	l.note("withdraw", l.session.Withdraw(e.Withdraw...))
	var refusal *offer.Refusal
	if err := l.session.Declare(e.Demands...); !errors.As(err, &refusal) {
		l.note("declare", err)
		return
	}
	var refused []offer.DemandStatus
	for _, d := range e.Demands {
		if errors.As(l.session.Declare(d), &refusal) {
			refused = append(refused, offer.DemandStatus{ID: d.ID, State: offer.DemandRefused, Reason: refusal.Reason, Message: refusal.Message})
		}
	}
	l.step(launchercore.Explained{Statuses: refused})
}

// demandWatcher receives demand statuses straight from the session, so that a scheduler that
// wraps a Launcher need not forward them.
type demandWatcher struct{ l *Launcher }

func (w demandWatcher) DemandStatuses(ctx context.Context, s *framework.Session, statuses []offer.DemandStatus) {
	_, err := w.l.handle(ctx, s, launchercore.Explained{Statuses: statuses})
	w.l.note("demand statuses", err)
}
