package launcher

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/offer"
)

const (
	// refuseWhileLoading is how long offers are refused that arrive before the state is loaded.
	refuseWhileLoading = 100 * time.Millisecond
	// maxEarly bounds the statuses that are kept until the state is loaded, and the final statuses
	// of unknown tasks that are kept for Adopt. A session holds no more either.
	maxEarly = 20_000
	// adoptWithin is how long after the first subscription final statuses are kept for Adopt.
	adoptWithin = 10 * time.Minute
	// resultWait is how long an exact launcher waits for the slave's final status once the
	// master has said that a task has ended.
	resultWait = 5 * time.Minute
)

var errLoading = errors.New("launcher: the stored state is still being loaded")

// takeover is the state of a Launcher that continues the work of another process.
type takeover struct {
	loading    bool // Config.Load has not finished, or the queue is not ready
	connected  bool
	exact      bool             // all outcomes are persisted: there is a store, or Continue was called
	rolledBack bool             // Continue has found that a snapshot was restored
	early      []offer.Status   // held by the session until then
	survey     *holdSurvey      // nil unless the launcher is held or paused
	overflow   recovery.Reports // of the statuses beyond maxEarly, which are refused and come again

	unclaimed map[offer.TaskID]offer.Status // final statuses of unknown tasks; nil after adoptWithin

	// awaited has the attempts for which an exact launcher waits for the slave's own final
	// status. Each function stops the timer that ends that wait.
	awaited map[offer.TaskID]func()
	arrived int // counts those whose status has come
}

// startLoad calls Config.Load for a new session. It reports whether the state is still missing.
func (l *Launcher) startLoad(s *framework.Session) bool {
	l.mu.Lock()
	loading, fresh := l.takeover.loading, l.session != s
	l.takeover.connected = true
	if l.session == nil && !loading {
		l.takeover.unclaimed = map[offer.TaskID]offer.Status{}
		s.After(adoptWithin, func(context.Context, *framework.Session) error {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.takeover.unclaimed = nil
			return nil
		})
	}
	l.attach(s)
	if fresh {
		l.takeover.early, l.takeover.overflow = nil, nil
	}
	if loading && l.durable == nil && s.OnHold() {
		l.startSurvey(s)
	}
	l.mu.Unlock()
	if loading && fresh && l.cfg.Load != nil {
		l.cfg.Load(l, s, func(err error) {
			s.After(0, func(ctx context.Context, s *framework.Session) error {
				if err != nil {
					return err
				}
				return l.finishLoad(ctx, s)
			})
		})
	}
	return loading
}

// loaded handles the statuses that were held, and then starts to launch.
func (l *Launcher) loaded(ctx context.Context, s *framework.Session) error {
	l.mu.Lock()
	t := l.takeover
	l.takeover.loading, l.takeover.early, l.takeover.overflow = false, nil, nil
	l.endSurvey()
	l.mu.Unlock()
	if t.survey != nil { // it has taken the answers so far
		l.note("reconcile", s.Reconcile())
	}
	for _, st := range t.early {
		switch err := l.Status(ctx, s, st); {
		case err == nil:
			l.note("acknowledge", s.Acknowledge(st))
		case !errors.Is(err, framework.ErrHeld):
			return err
		}
	}
	if !t.loading || !t.connected {
		return nil
	}
	return l.Subscribed(ctx, s)
}

// reported returns what slaves have said while loading. After a restore, a task that is missing here
// is launched again.
func (t *takeover) reported() []offer.Status {
	all := slices.Clone(t.early)
	for _, id := range slices.Sorted(maps.Keys(t.overflow)) {
		if st := t.overflow[id].Status; st.TaskID == id {
			all = append(all, st)
		}
	}
	return all
}

func (l *Launcher) isLoading() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.takeover.loading
}

// intercept takes a status that the core must not see yet, and returns the handler's answer.
func (l *Launcher) intercept(s *framework.Session, st offer.Status) (taken bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := &l.takeover
	switch {
	case t.loading && t.survey != nil && t.survey.observe(&st):
		return true, nil
	case t.loading && len(t.early) >= maxEarly:
		if t.overflow == nil {
			t.overflow = recovery.Reports{}
		}
		t.overflow.Add(&st)
		return true, errLoading
	case t.loading:
		t.early = append(t.early, st)
		return true, framework.ErrHeld
	case !t.exact || !st.State.Terminal():
		return false, nil
	}
	stop := t.awaited[st.TaskID]
	killedSlot := isReconciledSlotKill(&st)
	secondHand := killedSlot || st.UUID.IsZero() && st.Reason == offer.ReasonReconciliation
	if secondHand && stop != nil {
		return true, nil
	}
	mayHaveResult := st.State == offer.Finished || st.State == offer.Failed || killedSlot
	if !secondHand || !mayHaveResult || !l.core.Live(st.TaskID) {
		if stop != nil {
			stop()
			t.arrived++
			delete(t.awaited, st.TaskID)
		}
		return false, nil
	}
	l.awaitResult(s, st)
	return true, nil
}

// awaitResult sets aside the master's answer to a reconciliation, which has neither the result nor the
// error text. The slave's status is not acknowledged yet, so it comes again unless the slave is lost.
func (l *Launcher) awaitResult(s *framework.Session, st offer.Status) {
	t := &l.takeover
	arrived := t.arrived
	t.awaited[st.TaskID] = s.After(resultWait, func(ctx context.Context, s *framework.Session) error {
		l.mu.Lock()
		if t.arrived != arrived { // large results take turns, and this one may still be in line
			l.awaitResult(s, st)
			l.mu.Unlock()
			return nil
		}
		delete(t.awaited, st.TaskID)
		l.mu.Unlock()
		st.Message = "the task has ended, but its slave was lost before it delivered the result"
		_, err := l.handle(ctx, s, launchercore.Updated{Status: st})
		return err
	})
}

// keepUnclaimed remembers the end of an unknown task. A program without Config.Load may adopt the
// task a moment later, when the cluster has forgotten it, and would run it again.
func (t *takeover) keepUnclaimed(o *Outcome) {
	switch {
	case t.unclaimed == nil:
	case o.Kind == Launching:
		delete(t.unclaimed, o.Placed.Task)
	case o.Kind == Stranger && o.Status.State.Terminal() && len(t.unclaimed) < maxEarly:
		if _, known := t.unclaimed[o.Task]; !known || !o.Status.UUID.IsZero() {
			t.unclaimed[o.Task] = o.Status
		}
	}
}

// claim ends an adopted attempt whose final status came before Adopt. The lock is held.
func (l *Launcher) claim(attempt offer.TaskID) {
	if st, ended := l.takeover.unclaimed[attempt]; ended {
		delete(l.takeover.unclaimed, attempt)
		l.step(launchercore.Updated{Status: st})
		l.schedule()
	}
}
