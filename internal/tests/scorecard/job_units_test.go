package scorecard

import (
	"slices"
	"time"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/offer"
)

// A unit is a piece of work that should succeed once: a run of a schedule, a job, a member of an array
// or of a gang, a call, or a workflow's step.
type unit struct {
	key           string
	job, workflow string // IDs in a launcher; job defaults to key
	takes         time.Duration
	exit          offer.Exit // with which it is done

	due        time.Time // defaults to the day's beginning
	superseded time.Time // by its schedule's next run; zero without a schedule
	after      []*unit   // they must have succeeded
	afterAny   bool      // or merely ended
	once       bool      // it must not start twice
	serial     bool      // it must not overlap another serial unit
	hasRoom    bool      // room is there for it from its due time, whatever else runs

	// What the machines saw.
	attempts  []frameworktest.Process
	succeeded time.Time
	waited    time.Duration // needlessly

	// What the framework reports.
	accepted bool // as a success
	givenUp  time.Time
}

func happened(t, by time.Time) bool { return !t.IsZero() && !t.After(by) }

func isAlive(p frameworktest.Process, at time.Time) bool {
	return !p.Began.After(at) && (p.Ended.IsZero() || p.Ended.After(at))
}

// failEverywhere gives the unit a bad input.
func (u *unit) failEverywhere() {
	u.takes = 2 * time.Second
	u.exit = exitBadInput
}

func (u *unit) hasEnded(at time.Time) bool {
	return happened(u.succeeded, at) || happened(u.givenUp, at)
}

func (u *unit) runs(at time.Time) bool {
	return slices.ContainsFunc(u.attempts, func(p frameworktest.Process) bool { return isAlive(p, at) })
}

// makesProgress is like runs, but leaves out attempts that are about to fail.
func (u *unit) makesProgress(at time.Time) bool {
	return slices.ContainsFunc(u.attempts, func(p frameworktest.Process) bool { return isAlive(p, at) && p.Exit != exitNoMount })
}

// isOwed reports whether a unit that is due and does not run should start.
func (u *unit) isOwed(at time.Time) bool {
	if u.hasEnded(at) || happened(u.superseded, at) {
		return false
	}

	for _, parent := range u.after {
		satisfied := happened(parent.succeeded, at.Add(-replayStep)) || u.afterAny && parent.hasEnded(at)
		if !satisfied {
			return false
		}
	}
	return true
}
