package scorecard

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/frameworktest"
)

// The columns of the job table, which the package's comment explains.
const (
	missedUnits = iota
	doubledUnits
	failedUnits
	stuckUnits
	wrongUnits
	lateSeconds
	wastedSeconds
	unnamedSeconds
	silentSeconds
	blamedSeconds
	allUnits
	jobColumns
)

var jobColumnNames = [jobColumns]string{"missed", "doubled", "failed", "stuck", "wrong", "late", "wasted", "unnamed", "silent", "blamed", "units"}

type jobScore [jobColumns]int

const (
	replayStep = 5 * time.Second

	fairChance = 30 * time.Second // a run that had room for longer could have started
	stuckAfter = 30 * time.Minute
	lossIsNews = 5 * time.Minute // how long a lost unit counts as trouble
)

func inSeconds(d time.Duration) int { return int(d / time.Second) }

// scoreDay replays the day from what the machines ran, and compares it with what the framework reports.
func (w *jobWorld) scoreDay() (s jobScore) {
	end, processes := w.Now(), w.processes()
	w.collectResults()
	for _, p := range processes {
		if u := w.byKey[w.keyOf(p.Task)]; u != nil {
			u.attempts = append(u.attempts, p)
		}
	}
	for _, u := range w.units {
		w.scoreAttempts(u, &s)
	}

	if w.hogs != nil {
		processes = append(processes, w.hogs.Processes()...)
	}
	troubled := w.replayWaits(processes, end)

	for _, u := range w.units {
		verdict, lost := w.scoreOutcome(u, end, &s)
		s[lateSeconds] += inSeconds(u.waited)
		w.logUnit(u, verdict)
		if !lost.IsZero() {
			w.markLoss(troubled, lost)
		}
	}
	w.scoreWarnings(troubled, &s)
	s[allUnits] = len(w.units)
	return s
}

// scoreAttempts finds when the unit succeeded, and counts the work that was done twice or thrown away.
func (w *jobWorld) scoreAttempts(u *unit, s *jobScore) {
	completed, retried := 0, false
	for _, p := range u.attempts {
		if p.Ended.IsZero() {
			continue
		}
		ran := p.Ended.Sub(p.Began)
		failed := p.Exit == exitNoMount
		retried = retried || failed

		whole := p.Exit == u.exit && ran >= u.takes-50*time.Millisecond
		byIncident := failed && p.Task.SlaveID == w.badSlave || w.incidentKills(p.Slave, p.Ended)
		if whole {
			completed++
			if u.succeeded.IsZero() || p.Ended.Before(u.succeeded) {
				u.succeeded = p.Ended
			}
		}
		if whole && completed > 1 || !whole && !byIncident {
			s[wastedSeconds] += inSeconds(ran)
		}
	}

	startedTwice := len(u.attempts) > 1 && !retried
	if completed > 1 || u.once && startedTwice {
		s[doubledUnits]++
	}
}

// replayWaits adds up how long each unit waited while the masters were up and a sound cpu was free. It
// returns, for each step of the day, whether some unit did.
func (w *jobWorld) replayWaits(processes []frameworktest.Process, end time.Time) (waiting []bool) {
	for at := w.begin; at.Before(end); at = at.Add(replayStep) {
		waiting = append(waiting, !w.isOut(theMasters, at) && w.chargeWaits(at, w.freeCPUs(processes, at)))
	}
	return waiting
}

func (w *jobWorld) freeCPUs(processes []frameworktest.Process, at time.Time) (free int) {
	var usable [jobSlaves]bool
	for slave := range usable {
		usable[slave] = !w.isOut(slave, at)
		if usable[slave] {
			free += jobSlaveCPUs
		}
	}

	for _, p := range processes {
		if usable[p.Slave] && isAlive(p, at) {
			free--
		}
	}
	return free
}

// chargeWaits adds a step to the wait of each owed unit that could have had one of the free cpus.
func (w *jobWorld) chargeWaits(at time.Time, free int) (someWait bool) {
	var owed []*unit
	serialRuns := false
	for _, u := range w.units {
		switch {
		case at.Before(u.due.Add(replayStep)):
		case u.makesProgress(at):
			serialRuns = serialRuns || u.serial
		case u.isOwed(at):
			owed = append(owed, u)
		}
	}

	for _, u := range owed {
		fits := free > 0 || u.hasRoom
		if !fits || u.serial && serialRuns {
			continue
		}
		free--
		serialRuns = serialRuns || u.serial
		u.waited += replayStep
		someWait = true
	}
	return someWait
}

// scoreOutcome counts what became of a unit. The verdict is empty if all is well. If a problem should
// have told of the unit's loss, lost says from when.
func (w *jobWorld) scoreOutcome(u *unit, end time.Time, s *jobScore) (verdict string, lost time.Time) {
	count := func(column int) string {
		s[column]++
		return jobColumnNames[column]
	}
	succeeded, givenUp, scheduled := !u.succeeded.IsZero(), !u.givenUp.IsZero(), !u.superseded.IsZero()

	switch {
	case succeeded && givenUp && !u.accepted:
		verdict = count(wrongUnits)
	case succeeded || u.runs(end):
	case scheduled && len(u.attempts) > 0:
		return count(failedUnits), u.superseded
	case scheduled && u.waited > fairChance:
		return count(missedUnits), u.superseded
	case scheduled:
		verdict = "excused"
	case givenUp && w.badSlave != "":
		return count(failedUnits), u.givenUp
	case givenUp: // the job's own state is news enough
		verdict = count(failedUnits)
	case w.isStuck(u, end):
		verdict = count(stuckUnits)
	default:
		verdict = "unfinished"
	}
	return verdict, time.Time{}
}

// isStuck reports whether a unit, or one that it waits for, has long waited needlessly and still does.
func (w *jobWorld) isStuck(u *unit, end time.Time) bool {
	if u.hasEnded(end) || u.runs(end) {
		return false
	}
	return u.waited >= stuckAfter || slices.ContainsFunc(u.after, func(parent *unit) bool { return w.isStuck(parent, end) })
}

func (w *jobWorld) stepTime(step int) time.Time { return w.begin.Add(time.Duration(step) * replayStep) }

func (w *jobWorld) markLoss(troubled []bool, lost time.Time) {
	for step := range troubled {
		if since := w.stepTime(step).Sub(lost); since >= 0 && since < lossIsNews {
			troubled[step] = true
		}
	}
}

// scoreWarnings compares the steps that had trouble with what the problems said then.
func (w *jobWorld) scoreWarnings(troubled []bool, s *jobScore) {
	var lasted time.Duration
	samples := w.warnings
	for step, trouble := range troubled {
		for len(samples) > 1 && !samples[1].at.After(w.stepTime(step)) {
			samples = samples[1:]
		}
		lasted += replayStep
		if !trouble {
			lasted = 0
		}

		said := samples[0]
		if lasted > nameWithin && !said.named {
			s[unnamedSeconds] += inSeconds(replayStep)
		}
		if lasted > nameWithin && !said.warns {
			s[silentSeconds] += inSeconds(replayStep)
		}
		if said.blamesSound {
			s[blamedSeconds] += inSeconds(replayStep)
		}
	}
}

// logUnit adds a unit to the story, unless it simply succeeded.
func (w *jobWorld) logUnit(u *unit, verdict string) {
	simple := verdict == "" && len(u.attempts) <= 1 && u.waited <= fairChance
	if w.story == nil || simple {
		return
	}

	fmt.Fprintf(w.story, "%s, due at %v: %s, %v late", u.key, w.timeOfDay(u.due), cmp.Or(verdict, "ran"), u.waited)
	for _, p := range u.attempts {
		fmt.Fprintf(w.story, " [s%d %v", p.Slave+1, w.timeOfDay(p.Began))
		if !p.Ended.IsZero() {
			fmt.Fprintf(w.story, " to %v, %v", w.timeOfDay(p.Ended), p.Exit)
		}
		fmt.Fprint(w.story, "]")
	}
	if !u.givenUp.IsZero() {
		fmt.Fprintf(w.story, " given up at %v", w.timeOfDay(u.givenUp))
	}
	fmt.Fprintln(w.story)
}
