package scorecard

import (
	"slices"
	"testing"
	"time"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/task"
)

// A workload is a kind of work that ends.
type workload struct {
	name  string
	added bool     // its cells are not among the base cells; set it in a new workload
	only  []string // its incidents; nil selects the common ones

	// controlled plays its cells under controllertest, which runs cronKind, and functions for real.
	controlled bool

	// start submits the work a minute before the day begins, adds its units, and sets the world's driver.
	start func(*jobWorld)
}

var (
	noRequeue = &launcher.Retry{Losses: launcher.Never} // as sbatch --no-requeue sets it

	withBadSlave = []string{"calm", "bad-slave"}
	withFailover = []string{"calm", "leader-dies"}
)

var workloads = []workload{
	{name: "chronos-5m", start: chronosEvery(5*time.Minute, 3*time.Minute, nil)},
	{name: "chronos-5m-once", start: chronosEvery(5*time.Minute, 3*time.Minute, func(j *chronos.Job) { j.AtMostOnce = true })},
	{name: "chronos-nightly-chain", start: chronosChain},
	{name: "kind-example", controlled: true, start: ownSchedule},
	{name: "periodic-skip-once", start: periodicJob},
	{name: "array-retries", start: arrayJob(&launcher.Retry{Failures: 2}, noneFails)},
	{name: "array-no-requeue", start: arrayJob(noRequeue, noneFails)},
	{name: "chain-no-requeue", start: jobChain},
	{name: "gang", start: gangJob},
	{name: "calls", controlled: true, start: functionCalls(task.Options{})},
	{name: "workflows-once", controlled: true, start: orderWorkflows},

	{name: "chronos-1m", only: withBadSlave, start: chronosEvery(time.Minute, 40*time.Second, nil)},
	{name: "chronos-1m-no-retries", only: withBadSlave, start: chronosEvery(time.Minute, 40*time.Second, func(j *chronos.Job) { j.Retries = 0 })},
	{name: "chronos-third-try", only: withFailover, start: chronosThirdTry},
	{name: "singles", only: withBadSlave, start: singleJobs(noneFails)},
	{name: "singles-debugged", only: []string{"calm"}, start: singleJobs(func(i int) bool { return i%4 != 3 })},
	{name: "singles-two-roles", only: withBadSlave, start: singleJobs(noneFails, "a", "b")},
	{name: "singles-careless-role", only: withBadSlave, start: singleJobs(func(i int) bool { return i%2 == 0 }, "careless", "sound")},
	{name: "singles-broken-arrays", added: true, only: withBadSlave, start: singlesBesideBrokenArrays},
	{name: "array", only: []string{"bad-slave+full", "bad-slave+leader-dies"}, start: arrayJob(nil, noneFails)},
	{name: "array-long-retries", only: withBadSlave, start: longArrayJob(7 * time.Minute)},
	{name: "array-longer-retries", added: true, only: withBadSlave, start: longArrayJob(14 * time.Minute)},
	{name: "array-waiting-retries", added: true, only: []string{"bad-slave+leader-dies"}, start: longArrayJob(7 * time.Minute)},
	{name: "array-flaky", only: withBadSlave, start: arrayJob(nil, func(i int) bool { return i*i*7%10 < 4 })},
	{name: "array-bad-inputs", only: withBadSlave, start: arrayJob(nil, func(i int) bool { return i >= 30 && i < 70 })},
	{name: "calls-warm", only: []string{"bad-slave", "cut-20m"}, controlled: true, start: functionCalls(task.Options{Warm: true})},

	{name: "late-run-backlog", only: withFailover, start: nightlyAndBacklog},
	{name: "late-run-lends", only: withFailover, start: nightlyLends},
	{name: "late-run-other-room", only: withFailover, start: nightlyAndOtherRoom},
	{name: "late-run-spare-room", only: withFailover, start: nightlyAndSpareRoom},
}

func noneFails(int) bool { return false }

func (work workload) meets(in jobIncident) bool {
	if work.only == nil {
		return !in.rare
	}
	return slices.Contains(work.only, in.name)
}

func jobEntries() (all []entry) {
	for _, in := range jobIncidents {
		for _, work := range workloads {
			if !work.meets(in) {
				continue
			}
			play := func(t *testing.T, seed uint64, opts options) []int { return playJobs(t, in, work, seed, opts) }
			all = append(all, entry{name: in.name + "/" + work.name, base: !in.added && !work.added, play: play})
		}
	}
	return all
}
