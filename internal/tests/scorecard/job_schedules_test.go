package scorecard

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

// runKey is the key of a schedule's run.
func runKey(due time.Time) string { return due.UTC().Format("20060102T150405Z") }

var runKeyPattern = regexp.MustCompile(`\d{8}T\d{6}Z`)

// addRuns adds a copy of run for each time of a schedule, but none that might still run at the end.
func (w *jobWorld) addRuns(every time.Duration, run unit) {
	w.takes = func(*offer.Task) time.Duration { return run.takes }
	for at := time.Duration(0); at+2*every <= jobWindow; at += every {
		run.due = w.begin.Add(at)
		run.superseded = run.due.Add(every)
		run.key = runKey(run.due)
		w.addUnit(run)
	}
}

// startChronos returns the function that adds a job. A unit's key is its job's name, or a runKey.
func (w *jobWorld) startChronos() (add func(chronos.Job)) {
	lastRow := map[*unit]time.Time{}
	onRow := func(name string, row chronos.Row) {
		if row.Status != "SUCCESS" {
			w.logf("the history of %s has %s for %v: %s", name, row.Status, w.timeOfDay(row.Target), row.Reason)
		}
		if u := cmp.Or(w.byKey[name], w.byKey[runKey(row.Target)]); u != nil {
			u.accepted = u.accepted || row.Status == "SUCCESS"
			lastRow[u] = w.Now()
		}
	}

	var c *chronos.Chronos
	create := func() *chronos.Chronos {
		var err error
		c, err = chronos.New(chronos.Config{Store: store.InCluster(), OnRow: onRow})
		require.NoError(w.t, err)
		return c
	}
	f := w.Start(framework.Config{Name: "chronos", FailoverTimeout: 168 * time.Hour, Capabilities: offer.PartitionAware}, create())
	w.Until(time.Minute, c.Leading)

	w.processes = f.Processes
	w.killFramework = func(d time.Duration) {
		f.Kill()
		w.After(d, func() { f.Restart(create()) })
	}
	w.collectResults = func() { w.collectChronosResults(c, lastRow) }

	return func(j chronos.Job) {
		stored := false
		c.AddJob(j, func(err error) {
			require.NoError(w.t, err)
			stored = true
		})
		w.Until(time.Minute, func() bool { return stored })
	}
}

// collectChronosResults takes a run without a success as given up with its last row, or its parent's.
func (w *jobWorld) collectChronosResults(c *chronos.Chronos, lastRow map[*unit]time.Time) {
	busy := map[string]bool{}
	for _, s := range c.Summaries() {
		busy[s.Name] = s.State != "idle"
	}

	for _, u := range w.units {
		if u.accepted || busy[u.key] {
			continue
		}
		u.givenUp = lastRow[u]
		for _, parent := range u.after {
			u.givenUp = cmp.Or(u.givenUp, parent.givenUp)
		}
	}
}

// parseChronosID reads a task's ID, which is ct:DUE:ATTEMPT:JOB.
func (w *jobWorld) parseChronosID(t *offer.Task) (due time.Time, attempt int) {
	parts := strings.Split(string(t.ID), ":")
	millis, err := strconv.ParseInt(parts[1], 10, 64)
	require.NoError(w.t, err)
	attempt, err = strconv.Atoi(parts[2])
	require.NoError(w.t, err)
	return time.UnixMilli(millis), attempt
}

// chronosEvery is one job of Chronos. edit may be nil.
func chronosEvery(every, takes time.Duration, edit func(*chronos.Job)) func(*jobWorld) {
	return func(w *jobWorld) {
		j := chronos.NewJob("tick", "tick")
		j.CPUs = 1
		j.Schedule = fmt.Sprintf("R/%s/PT%dM", w.begin.UTC().Format(time.RFC3339), every/time.Minute)
		if edit != nil {
			edit(&j)
		}

		add := w.startChronos()
		w.addRuns(every, unit{takes: takes, serial: true, once: j.AtMostOnce})
		w.keyOf = func(t *offer.Task) string {
			due, _ := w.parseChronosID(t)
			return runKey(due)
		}
		add(j)
	}
}

// chronosThirdTry has runs that need both of their default retries.
func chronosThirdTry(w *jobWorld) {
	w.failsAnywhere = func(t *offer.Task) bool {
		_, attempt := w.parseChronosID(t)
		return attempt < 2
	}
	chronosEvery(10*time.Minute, time.Minute, nil)(w)
}

// chronosChain is a nightly dump of 25 minutes, and two jobs that follow it.
func chronosChain(w *jobWorld) {
	add := w.startChronos()
	w.keyOf = keyIsCommand

	var previous *unit
	for _, name := range []string{"dump", "load", "report"} {
		j, u := chronos.NewJob(name, name), unit{key: name}
		j.CPUs = 1
		if previous == nil {
			j.Schedule = dailyFrom(w.begin)
			u.takes = 25 * time.Minute
		} else {
			j.Schedule = ""
			j.Parents = []string{previous.key}
			u.takes = 5 * time.Minute
			u.after = []*unit{previous}
		}
		previous = w.addUnit(u)
		add(j)
	}
}

// periodicJob is a launcher's schedule whose runs start at most once, and never overlap.
func periodicJob(w *jobWorld) {
	t := w.commandTask("tick", noRequeue, 4*time.Minute)
	t.Task.ID = ""
	t.Start = time.Time{}
	periodic := job.Periodic{Name: "tick", Every: 5 * time.Minute, Overlap: job.OverlapSkip, Task: t}

	q := w.newQueue()
	w.callAhead(func() error { return q.launcher.SetPeriodic(w.t.Context(), periodic) })
	q.start()

	w.addRuns(periodic.Every, unit{takes: 3 * time.Minute, serial: true, once: true})
	for _, u := range w.units {
		u.job = "tick-" + u.key
	}
	w.keyOf = func(t *offer.Task) string { return runKeyPattern.FindString(string(t.ID)) }
}

type (
	cronSpec   struct{ Every time.Duration }
	cronStatus struct{ Last time.Time }
)

// cronKind follows examples/cron: up to five runs at once, none of them more than ten minutes late.
var cronKind = controller.Kind[cronSpec, cronStatus]{Name: "cron", Reconcile: reconcileCron}

func reconcileCron(o *controller.Object[cronSpec, cronStatus], p *controller.Pass) error {
	running := 0
	for _, t := range p.Tasks() {
		switch {
		case t.Stopping:
		case t.Ended:
			p.Stop(t.Key)
		case t.Status.State != offer.Unreachable:
			running++
		}
	}

	next := func(t time.Time) time.Time { return t.Truncate(o.Spec.Every).Add(o.Spec.Every) }
	o.Status.Last = cmp.Or(o.Status.Last, o.Updated)
	due := next(o.Status.Last)
	if oldest := p.Now().Add(-10 * time.Minute); due.Before(oldest) {
		due = next(oldest)
	}

	for ; running < 5; running++ {
		if due.After(p.Now()) {
			p.Wake(due)
			break
		}
		run := offer.Task{Resources: cpusOf(1), Command: &offer.Command{Value: runKey(due)}}
		p.Start(runKey(due), "", launcher.Task{Task: run, Retry: noRequeue})
		o.Status.Last = due
		due = next(due)
	}
	return nil
}

// ownSchedule is an object of cronKind.
func ownSchedule(w *jobWorld) {
	w.addRuns(5*time.Minute, unit{takes: 3 * time.Minute, once: true})
	w.keyOf = keyIsCommand
	w.killFramework = w.cron.KillControllers
	w.processes = func() (all []frameworktest.Process) {
		for _, p := range w.cron.Processes("tick") {
			all = append(all, p.Process)
		}
		return all
	}

	// The kind reports nothing and repeats no run, so a run that has ended is no longer owed.
	w.collectResults = func() {
		for _, p := range w.processes() {
			if u := w.byKey[w.keyOf(p.Task)]; u != nil {
				u.givenUp = p.Ended
				u.accepted = true
			}
		}
	}
	w.cron.Apply("tick", cronSpec{Every: 5 * time.Minute})
}
