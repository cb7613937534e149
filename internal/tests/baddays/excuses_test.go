package baddays

import "time"

// The functions here return why a rule does not apply, or "" if it does.

const (
	drainDeadline = 10 * time.Minute
	// slaveTimeout is how long the masters may take to call a slave unreachable.
	slaveTimeout = 95 * time.Second
)

// excused records an excuse for the campaign's summary, and reports whether there is one.
func (r *run) excused(why string) bool {
	if why != "" {
		r.excuses[why] = true
	}
	return why != ""
}

func (r *run) whyStopped(p *process) string {
	a, drained := p.app, r.hosts[p.Slave].drained
	switch {
	case drained.covers(r.now()) && r.since(drained.from) >= drainDeadline:
		return "a drain's deadline has passed"
	case a.serving()+a.count(r.failsUnnoticed) >= r.minimum(a):
		return "Marathon cannot know yet that other instances have failed"
	}
	return ""
}

// failsUnnoticed reports whether Marathon may still count on a process that a fault has struck.
func (r *run) failsUnnoticed(p *process) bool {
	if p.serves || p.harmedAt.Before(p.servedAt) {
		return false
	}
	if r.hosts[p.Slave].lost.extended(inFlight).covers(r.now()) {
		return r.since(p.servedAt) < slaveTimeout
	}
	if p.ended {
		return r.since(p.servedAt) < inFlight
	}
	return p.listed
}

func (r *run) whyNotListed() string {
	if r.failingOver(returnsWithin) {
		return "no leader could publish the instance"
	}
	return ""
}

func (r *run) whyNoSuccessor(a *app) string {
	failedUnserved := func(p *process) bool {
		return p.release != a.release && p.servedAt.IsZero() && p.harmedAt.After(a.upgradeBegan)
	}
	switch {
	case a.cancelled:
		return cancelledUpgrade
	case r.marathonAway.to.After(a.upgradeBegan):
		return "a new leader forgets earned successors"
	case a.check == readinessCheck && a.release.behaviour == hangs:
		return "a readiness check fails no instance"
	case a.count(failedUnserved) > 0:
		return "a successor that never served earns no other"
	}
	return r.lastingFault(a)
}

const cancelledUpgrade = "a forced request for another app has cancelled its upgrade"

// lastingCause also returns the app whose problem may stand for that of a.
func (r *run) lastingCause(a *app) (cause string, culprit *app) {
	if cause := r.ownCause(a); cause != "" && r.named(a) {
		return cause, a
	}

	awaitsTurn := !a.upgradeBegan.IsZero() && !a.cancelled
	for _, other := range r.apps {
		holdsUp := other != a && !other.upgradeBegan.IsZero() && r.incomplete(other)
		if awaitsTurn && holdsUp && r.ownCause(other) != "" && r.named(other) {
			return "another app holds up its release", other
		}
	}
	return r.ownCause(a), a
}

func (r *run) ownCause(a *app) string {
	outdated := func(p *process) bool { return !p.ended && p.release != a.release }
	switch {
	case a.release.behaviour != works:
		return "its release is broken"
	case a.cancelled && a.count(outdated) > 0:
		return cancelledUpgrade
	}
	return r.lastingFault(a)
}

func (r *run) lastingFault(a *app) string {
	switch {
	case a.outage.covers(r.now()):
		return "its dependency is down"
	case a.check == readinessCheck && a.count(r.runsHarmed) > 0:
		return "only a health check moves an instance off a sick slave"
	case !r.fits(a):
		return "its constraint leaves too few sound slaves"
	}
	return ""
}

func (r *run) runsHarmed(p *process) bool { return !p.ended && r.harmed(p) }

// fits reports whether the slaves without a fault can hold an app.
func (r *run) fits(a *app) bool {
	sound := 0
	for _, h := range r.hosts {
		if r.isSound(h) {
			sound++
		}
	}

	switch a.constraint {
	case onePerHost:
		return a.instances <= sound
	case twoPerHost:
		return a.instances <= 2*sound
	case allZones:
		return r.hasItsZones()
	}
	return true
}

func (r *run) whyUnnamed(a *app) string {
	looksWell := func(p *process) bool { return p.listed && r.runsHarmed(p) }
	if a.check == readinessCheck && a.count(looksWell) > 0 {
		return "only a health check notices that a ready instance fails"
	}
	return ""
}
