package scorecard

import (
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
)

// A nightlyRun waits from the second minute for imports that take half an hour, and have a limit of 45
// minutes. It is owed once they have ended.
type nightlyRun struct {
	*jobWorld
	others *launcher.Launcher
	addJob func(chronos.Job)
}

// A nightlyLayout gives some slaves an import each, and each of the others a service.
type nightlyLayout struct {
	imports                          int
	runCPUs, importCPUs, serviceCPUs float64
}

// startNightlyRun returns when the run has waited for three minutes. A task's command is its unit's key,
// or else its duration.
func (w *jobWorld) startNightlyRun(layout nightlyLayout) nightlyRun {
	r := nightlyRun{jobWorld: w, addJob: w.startChronos()}
	others, f := w.startOthers()
	r.others = others

	ofChronos := w.processes
	w.processes = func() []frameworktest.Process { return slices.Concat(ofChronos(), f.Processes()) }
	w.keyOf = keyIsCommand
	w.takes = func(t *offer.Task) time.Duration {
		d, err := time.ParseDuration(t.Command.Value)
		require.NoError(w.t, err)
		return d
	}

	w.runUntil(0)
	for i := range jobSlaves {
		if i < layout.imports {
			r.submitOther(fmt.Sprint("import", i), layout.importCPUs, offer.Task{MaxCompletion: 45 * time.Minute}, "30m")
		} else {
			r.submitOther(fmt.Sprint("service", i), layout.serviceCPUs, offer.Task{Endless: true}, "1000h")
		}
	}

	w.addUnit(unit{key: "nightly", takes: 5 * time.Minute, due: w.begin.Add(30*time.Minute + 10*time.Second), hasRoom: true})
	r.addDailyJob("nightly", layout.runCPUs, time.Minute)
	w.runUntil(4 * time.Minute)
	return r
}

func (r nightlyRun) submitOther(id string, cpus float64, t offer.Task, command string) {
	t.ID = offer.TaskID(id)
	t.Resources = cpusOf(cpus)
	t.Command = &offer.Command{Value: command}
	require.NoError(r.t, r.others.Submit(launcher.Task{Task: t, Retry: noRequeue}))
}

func (r nightlyRun) addDailyJob(name string, cpus float64, at time.Duration) {
	j := chronos.NewJob(name, name)
	j.CPUs = cpus
	j.Schedule = dailyFrom(r.begin.Add(at))
	r.addJob(j)
}

// submitOwed submits work that should start at once.
func (r nightlyRun) submitOwed(key string, cpus float64, t offer.Task, takes time.Duration) {
	r.addUnit(unit{key: key, takes: takes, due: r.Now(), hasRoom: true})
	r.submitOther(key, cpus, t, key)
}

// nightlyAndBacklog has a queue of jobs without time limits, which must not take the run's room.
func nightlyAndBacklog(w *jobWorld) {
	r := w.startNightlyRun(nightlyLayout{runCPUs: 2, imports: jobSlaves, importCPUs: 1})
	for i := range 40 {
		r.submitOther(fmt.Sprint("backlog", i), 1, offer.Task{}, fmt.Sprint(35+i*7%20, "m"))
	}
}

// nightlyLends has a service and a small scheduled job that fit only into the run's room.
func nightlyLends(w *jobWorld) {
	r := w.startNightlyRun(nightlyLayout{runCPUs: 2, imports: 1, importCPUs: 1.1, serviceCPUs: 2})
	r.submitOwed("web", 0.4, offer.Task{Endless: true}, 20*time.Minute)

	w.addUnit(unit{key: "small", takes: time.Minute, due: w.begin.Add(15 * time.Minute), hasRoom: true})
	r.addDailyJob("small", 0.4, 15*time.Minute)
}

// nightlyAndOtherRoom has a new service that also fits slaves that the run cannot use.
func nightlyAndOtherRoom(w *jobWorld) {
	r := w.startNightlyRun(nightlyLayout{runCPUs: 2, imports: 1, importCPUs: 1.1, serviceCPUs: 1.5})
	r.submitOwed("web", 0.4, offer.Task{Endless: true}, forever)
}

// nightlyAndSpareRoom has a job without a time limit, which fits beside both the import and the run.
func nightlyAndSpareRoom(w *jobWorld) {
	r := w.startNightlyRun(nightlyLayout{runCPUs: 1, imports: 1, importCPUs: 1.25, serviceCPUs: 2})
	r.submitOwed("spare", 0.5, offer.Task{}, time.Hour)
}
