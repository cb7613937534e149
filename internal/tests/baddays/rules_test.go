package baddays

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
)

// The times that doc.go states.
const (
	returnsWithin  = 15 * time.Second
	refillsWithin  = 5 * time.Minute
	completeWithin = 10 * time.Minute
)

// inFlight is how long a decision or a probe's result may take to show.
const inFlight = 3 * time.Second

// rules judge each app after each observation.
var rules = []func(*run, *app){(*run).checkMinimum, (*run).checkReturns, (*run).checkRefills, (*run).checkComplete}

// minimum returns an app's minimum, or a lower one under which Meros may just have acted.
func (r *run) minimum(a *app) int {
	if r.since(a.scaledAt) < inFlight {
		return min(a.minimum(), a.formerMinimum)
	}
	return a.minimum()
}

func (r *run) checkMinimum(a *app) {
	for _, p := range a.processes {
		byMeros := p.dropped && r.since(p.harmedAt) > inFlight
		if byMeros && a.serving() < r.minimum(a) && !r.excused(r.whyStopped(p)) {
			r.fail("minimum", "%v was taken out of service, which leaves %d of at least %d", p, a.serving(), r.minimum(a))
		}
	}
}

func (r *run) checkReturns(a *app) {
	if a.serving() >= a.minimum() {
		return
	}
	for _, p := range a.processes {
		recovered := !p.servedAt.IsZero() && r.working(p)
		if !recovered {
			continue
		}
		idle := min(r.since(p.servedAt), r.since(p.harmedAt))
		if idle > returnsWithin && !r.excused(r.whyNotListed()) {
			r.fail("returns", "%v has worked for %v without serving, while %d of at least %d serve", p, idle, a.serving(), a.minimum())
		}
	}
}

func (r *run) checkRefills(a *app) {
	if a.release.behaviour == works || a.serving() >= a.floor {
		a.atFloor = r.now()
	}
	overdue := min(r.since(a.atFloor), r.since(r.changedAt)) > refillsWithin
	if overdue && !r.excused(r.whyNoSuccessor(a)) {
		r.fail("refills", "%s has %d of at least %d instances during its bad release", a.name, a.serving(), a.floor)
	}
}

func (r *run) checkComplete(a *app) {
	if r.since(r.changedAt) < completeWithin || !r.incomplete(a) {
		return
	}

	cause, culprit := r.lastingCause(a)
	switch {
	case !r.excused(cause):
		r.fail("complete", "%s should have %d instances of release %d; it has %d, and %d others",
			a.name, a.instances, a.release.number, a.count(r.upToDate), a.count(r.unwanted))
	case !r.named(a) && !r.named(culprit) && !r.excused(r.whyUnnamed(a)):
		r.fail("named", "no problem names %s, which is incomplete because %s", a.name, cause)
	}
}

func (r *run) incomplete(a *app) bool {
	n := a.count(r.upToDate)
	if a.lifetime > 0 {
		return n < a.instances*95/100 // a few are always restarting
	}

	// A rollback keeps a scaling up, but may undo a scaling down.
	restored := a.rolledBack && n > a.instances && slices.Contains(a.formerScales, n)
	rightNumber := n == a.instances || restored
	return !rightNumber || a.count(r.unwanted) > 0
}

func (r *run) upToDate(p *process) bool { return p.serves && p.release == p.app.release }

func (r *run) unwanted(p *process) bool { return !p.ended && !r.upToDate(p) }

// named reports whether meros status would list a problem of the app.
func (r *run) named(a *app) bool {
	view := r.cluster.Leading()
	return view != nil && slices.ContainsFunc(view.Problems(), func(p mastercore.Problem) bool { return p.Subject == a.id() })
}
