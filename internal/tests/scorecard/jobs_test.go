package scorecard

import (
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

// The jobs' names, which are also their commands.
const (
	smallJob   = "small"
	longJob    = "long"
	nightlyJob = "nightly"
)

// jobs is what a world's Chronos runs, and what became of it.
type jobs struct {
	chronos        *chronos.Chronos
	lasts          map[string]time.Duration // by job
	smallRuns      map[int]bool             // by the minute of the window in which one started
	nightlyDue     time.Time                // zero without a nightly job
	nightlyStarted bool
}

// startChronos starts Chronos with a small job that is due every minute. It takes no part in failovers.
func (w *world) startChronos() {
	c, err := chronos.New(chronos.Config{Store: store.InCluster()})
	require.NoError(w.t, err)
	w.jobs = jobs{chronos: c, lasts: map[string]time.Duration{}, smallRuns: map[int]bool{}}
	w.launch(&scheduler{
		config: framework.Config{Name: "chronos", FailoverTimeout: forever, Capabilities: offer.PartitionAware},
		create: func() framework.Scheduler { return c },
	})
	w.await("Chronos leads", c.Leading)

	w.addJob(newJob(smallJob, 0.1, "* * * * *"), 5*time.Second)
}

func newJob(name string, cpus float64, schedule string) chronos.Job {
	job := chronos.NewJob(name, name)
	job.CPUs = cpus
	job.Mem = 32
	job.Disk = 1
	job.Schedule = schedule
	return job
}

func (w *world) addJob(job chronos.Job, lasts time.Duration) {
	w.jobs.lasts[job.Name] = lasts
	w.jobs.chronos.AddJob(job, func(err error) { require.NoError(w.t, err) })
}

func dailyFrom(first time.Time) string { return "R/" + first.UTC().Format(time.RFC3339) + "/P1D" }

// startJob records the start of a run.
func (w *world) startJob(name string) {
	if name != smallJob {
		w.logf("the %s job starts", name)
	}

	switch {
	case name == nightlyJob:
		w.jobs.nightlyStarted = true
	case name == smallJob && w.elapsed() >= 0:
		w.jobs.smallRuns[int(w.elapsed()/time.Minute)] = true
	}
}

func (w *world) nightlyWaits() bool {
	due := w.jobs.nightlyDue
	return !due.IsZero() && w.now().After(due) && !w.jobs.nightlyStarted
}

// oneSmallSlave leaves 3 cpus beside the service and the bystander.
func oneSmallSlave(w *world) {
	w.slaves = 1
	w.slaveCPUs = 6
}

// lateRun has a nightly job of 3 cpus wait behind a job of 1 cpu with a limit of 8 hours. The small
// job and a release of the service would fit into the 2 cpus that are idle meanwhile.
func lateRun(longJobLasts time.Duration) func(*world) {
	return func(w *world) {
		long := newJob(longJob, 1, dailyFrom(w.now().Add(10*time.Second)))
		long.MaxCompletion = int64(8 * time.Hour / time.Second)
		w.addJob(long, longJobLasts)

		w.jobs.nightlyDue = w.now().Add(30 * time.Second)
		w.addJob(newJob(nightlyJob, 3, dailyFrom(w.jobs.nightlyDue)), time.Minute)

		w.run(3 * time.Minute)
		w.release("v2")
	}
}
