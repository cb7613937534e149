package scorecard

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// singleJobs is a short job each minute, on a cluster that is otherwise idle. Roles take turns.
func singleJobs(hasBadInput func(i int) bool, roles ...string) func(*jobWorld) {
	return func(w *jobWorld) {
		tasks := w.addSingleJobs()
		for i := range tasks {
			if hasBadInput(i) {
				w.units[i].failEverywhere()
			}
			if len(roles) > 0 {
				tasks[i].Role = roles[i%len(roles)]
			}
		}
		w.submitBatch(launcher.Request{Tasks: tasks}, roles...)
	}
}

func (w *jobWorld) addSingleJobs() (tasks []launcher.Task) {
	for i := range 60 {
		u := w.addUnit(unit{key: fmt.Sprint("job-", i), takes: 10 * time.Second, due: w.begin.Add(time.Duration(i) * time.Minute)})
		t := w.commandTask(u.key, nil, 0)
		t.Task.Name = "job"
		t.Start = u.due
		tasks = append(tasks, t)
	}
	return tasks
}

// singlesBesideBrokenArrays scores only a sound role's single jobs. Every five minutes, another role
// has an array that fails on every slave.
func singlesBesideBrokenArrays(w *jobWorld) {
	const broken = "broken"
	w.failsAnywhere = func(t *offer.Task) bool { return t.Name == broken }

	tasks := w.addSingleJobs()
	for i := range tasks {
		tasks[i].Role = "sound"
	}
	for i := range 12 {
		t := w.commandTask(fmt.Sprint(broken, i), nil, 0)
		t.Task.Name = broken
		t.Role = "careless"
		t.Start = w.begin.Add(time.Duration(i)*5*time.Minute + 30*time.Second)
		t.Array = &core.Array{First: 1, Last: 48}
		tasks = append(tasks, t)
	}
	w.submitBatch(launcher.Request{Tasks: tasks}, "sound", "careless")
}

// arrayJob keeps the cluster full for about 40 minutes.
func arrayJob(retry *launcher.Retry, hasBadInput func(i int) bool) func(*jobWorld) {
	return func(w *jobWorld) {
		for i := range 120 {
			takes := 3*time.Minute + time.Duration((i+1)*37%120)*time.Second
			u := w.addUnit(unit{key: fmt.Sprint("tiles_", i+1), takes: takes, once: retry == noRequeue})
			if hasBadInput(i) {
				u.failEverywhere()
			}
		}
		w.submitArray(retry, 10*time.Minute)
	}
}

// longArrayJob is due just after the incident. A bad slave can fail the queued members twice before
// another slave has room. Their last retries then wait only while others succeed every ten minutes.
func longArrayJob(shortest time.Duration) func(*jobWorld) {
	return func(w *jobWorld) {
		for i := range 60 {
			takes := shortest + time.Duration(i*37%60)*time.Second
			w.addUnit(unit{key: fmt.Sprint("tiles_", i+1), takes: takes, due: w.begin.Add(11 * time.Minute)})
		}
		w.submitArray(&launcher.Retry{Failures: 2}, shortest+3*time.Minute)
	}
}

// submitArray submits the units so far as an array, and a report that follows however it ends.
func (w *jobWorld) submitArray(retry *launcher.Retry, limit time.Duration) {
	array := w.commandTask("tiles", retry, limit)
	array.Start = w.units[0].due
	array.Array = &core.Array{First: 1, Last: len(w.units)}

	report := w.commandTask("report", &launcher.Retry{Failures: 2}, 0)
	report.AfterAny = []string{"tiles"}
	w.addUnit(unit{key: "report", takes: time.Minute, after: w.units, afterAny: true})

	w.submitBatch(launcher.Request{Tasks: []launcher.Task{array, report}})
}

// jobChain is three jobs of a quarter of an hour in a row, and a clean-up however they end.
func jobChain(w *jobWorld) {
	var request launcher.Request
	var previous []*unit
	for _, name := range []string{"extract", "transform", "load"} {
		t := w.commandTask(name, noRequeue, 20*time.Minute)
		if previous != nil {
			t.After = []string{previous[0].key}
		}
		request.Tasks = append(request.Tasks, t)
		previous = []*unit{w.addUnit(unit{key: name, takes: 15 * time.Minute, after: previous, once: true})}
	}

	cleanup := w.commandTask("cleanup", noRequeue, 20*time.Minute)
	cleanup.AfterAny = []string{"load"}
	request.Tasks = append(request.Tasks, cleanup)
	w.addUnit(unit{key: "cleanup", takes: time.Minute, after: previous, afterAny: true, once: true})

	w.submitBatch(request)
}

// gangJob takes half of the cluster for 25 minutes.
func gangJob(w *jobWorld) {
	gang := launcher.Group{ID: "solve", Start: w.begin}
	for i := range 6 {
		u := w.addUnit(unit{key: fmt.Sprint("solve-", i), job: gang.ID, takes: 25 * time.Minute})
		t := w.commandTask(u.key, nil, 30*time.Minute)
		t.Start = time.Time{}
		gang.Tasks = append(gang.Tasks, t)
	}
	w.submitBatch(launcher.Request{Groups: []launcher.Group{gang}})
}
