package launcher_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/executor"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/internal/inlinecall"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/testutil/workflows"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const deployedWorkers = 3

var errOutage = errors.New("the other system is down")

// A deployment is a simulated cluster whose workers run the builds of a story. Its first slave has no
// functions, like a node that only serves requests.
type deployment struct {
	*fleet
	story
	world              *sim.World
	oldBuild, newBuild *sim.Build
	client             *workflows.Program
	env                workflows.Environment // compile fills in what is missing
	workers            []int                 // the slaves' numbers; empty while they are scaled to zero
	real               *realWorkers          // nil if the simulator's model runs the functions

	lastRound int // 0 unless the calls continue
	calls     []string
	ledger    workflows.Ledger
	applied   map[string]int   // how often each effect was entered
	crashed   bool             // the function that is running has ended its process
	down      map[string]bool  // the IDs of the statements whose steps fail
	attempt   envelope.Attempt // of the function that is running
	// diverged has the calls that met a breaking edit beyond their history. They have run the new code,
	// so the old code may be unable to end them.
	diverged map[string]workflows.Edit
	broken   *breach
}

// A worldTaker gets the world of a frameworktest.Cluster.
type worldTaker struct {
	*testing.T
	world *sim.World
}

func (w *worldTaker) Inspect(world *sim.World) { w.world = world }

// newSite returns a deployment without a launcher and without workers.
func newSite(t *testing.T, s story) *deployment {
	var d *deployment
	taker := &worldTaker{T: t}
	cluster := frameworktest.New(taker, frameworktest.Config{Seed: s.seed, Slaves: 1, Faults: frameworktest.Calm, Keep: -1,
		Resources:   resource.Must("cpus:2;mem:1024"),
		NewExecutor: func(info offer.Executor) executor.Executor { return d.newWorker(info) },
		Runs: func(random *rand.Rand, t *offer.Task) (time.Duration, offer.Exit) {
			if strings.HasPrefix(t.Name, workflows.SlowPrefix) {
				return workflows.SlowTime, offer.Exit{}
			}
			return time.Duration(10+random.IntN(300)) * time.Millisecond, offer.Exit{}
		}})
	d = &deployment{fleet: &fleet{Cluster: cluster, t: t}, story: s, world: taker.world,
		ledger: workflows.Ledger{}, applied: map[string]int{}, down: map[string]bool{}, diverged: map[string]workflows.Edit{}}
	d.world.Install(0, &sim.Build{})
	return d
}

func (d *deployment) start() {
	d.l = append(d.l, d.launcher())
	d.f = append(d.f, d.Start(framework.Config{Name: "jobs", StandBy: true}, d.l[0]))
	d.rollOut(d.oldBuild)
}

func newDeployment(t *testing.T, s story) *deployment {
	d := newSite(t, s)
	if s.hasLocalSteps() {
		d.env.Options = func(_ workflows.Statement, o *task.Options) { o.Retry = new(launcher.Retry) } // an outage fails the step
		d.useRealWorkers()
		if s.seed%4 == 0 {
			d.useRounds()
		}
	}
	d.client, d.oldBuild = d.compile(s.original, "aaaaaaaaaaaa")
	_, d.newBuild = d.compile(s.edited, "bbbbbbbbbbbb")
	if s.plant == buildsLookAlike {
		_, d.newBuild = d.compile(s.edited, "aaaaaaaaaaaa")
	}
	d.cfg.FailUnknownFunctions = s.plant == unknownFunctionsFail
	d.start()
	d.submitCalls(1) // a function that has never been served is unknown
	d.Run(5 * time.Second)
	return d
}

func (d *deployment) compile(code workflows.Code, digest string) (*workflows.Program, *sim.Build) {
	env := d.env
	if env.Apply == nil {
		env.Apply, env.Nap = d.apply, 20*time.Second
	}
	env.Reach = func(call string, i int) { d.noteDivergence(call, code.Statements[i:]) }
	p := workflows.Compile(code, d.guard(env))
	if d.real != nil {
		d.real.install(digest, p)
	}
	runners := map[string]inlinecall.Runner{code.Name: runnerOf(d.t, p.Workflow), warmcall.Worker: nil}
	for name, f := range p.Steps {
		runners[name] = runnerOf(d.t, f)
	}
	if f := p.Retyped; f != nil {
		runners[f.Name()] = runnerOf(d.t, f)
	}
	return p, d.build(digest, runners)
}

func (d *deployment) build(digest string, runners map[string]inlinecall.Runner) *sim.Build {
	run := func(t *offer.Task) ([]byte, bool) {
		given, input := envelope.Split(t.Data)
		function := []byte(t.Function)
		if t.Function == "" {
			function, input = warmcall.Split(input)
		}
		var err error
		d.attempt, err = envelope.ParseAttempt(given)
		require.NoError(d.t, err)
		st := runners[string(function)](inlinecall.WithProgram(d.t.Context(), digest), t.ID, given, input)
		return st.Data, st.State == offer.Finished
	}
	crashed := func() bool {
		defer func() { d.crashed = false }()
		return d.crashed
	}
	return &sim.Build{Digest: digest, Functions: slices.Sorted(maps.Keys(runners)), Results: run, Crashed: crashed}
}

func runnerOf[In, Out any](t *testing.T, f *task.Function[In, Out]) inlinecall.Runner {
	inlinecall.Enable()
	var none In
	_, err := f.Task("", none)
	require.NoError(t, err)
	return inlinecall.Find(f.Name())
}

func (d *deployment) apply(id string) error {
	_, key, _ := strings.Cut(roundSegment.ReplaceAllString(id, ""), ":")
	if d.down[key] && !d.ledger[id] {
		return errOutage
	}
	d.ledger[id] = true
	d.applied[id]++
	return nil
}

func (d *deployment) make(m move) {
	switch m.verb {
	case "submit":
		d.submitCalls(3)
	case "signal":
		d.signalAll()
	case "canary":
		d.scaleUp(d.oldBuild)
		d.replace(d.workers[m.choice%deployedWorkers], d.newBuild)
	case "deploy":
		d.rollOut(d.newBuild)
	case "rollback":
		d.rollOut(d.oldBuild)
	case "scale-to-zero":
		for _, i := range d.workers {
			d.world.RemoveSlave(i)
			require.NoError(d.t, d.world.Operate(message.Operate{Verb: message.VerbMarkGone, Slave: d.world.SlaveID(i)}))
		}
		d.workers = nil
	case "takeover":
		d.restart(0)
	case "failover":
		d.world.KillLeader(time.Second)
	case "outage":
		d.down[fmt.Sprint("s", m.choice)] = true
	case "repair":
		clear(d.down)
	case "retry-all":
		d.admin(0, queue.Admin{Op: queue.RetryAll})
		if d.plant == retriesRunKeptSteps {
			for _, j := range d.list(job.Filter{States: []job.State{job.Failed}}) {
				d.request(queue.Admin{Op: queue.Retry, ID: j.ID, AllSteps: j.Parent != ""})
			}
		}
	case "retry-each":
		for _, call := range d.calls {
			d.request(queue.Admin{Op: queue.Retry, ID: call})
		}
	default:
		d.t.Fatalf("unknown move %q", m.verb)
	}
}

// request sends an operation that is refused for some calls, such as those that have succeeded.
func (d *deployment) request(op queue.Admin) { d.l[0].SendAdmin(op, func(queue.Answer, error) {}) }

func (d *deployment) submitCalls(n int) {
	for range n {
		id := fmt.Sprint("call", len(d.calls))
		call, err := d.client.Workflow.Task(id, 0)
		require.NoError(d.t, err)
		require.NoError(d.t, d.submit(0, call))
		d.calls = append(d.calls, id)
	}
}

func (d *deployment) signalAll() {
	for _, s := range d.original.Statements {
		for _, call := range d.calls {
			for round := 0; s.Kind == workflows.Signal && round <= d.lastRound; round++ {
				signal := &job.Signal{Name: s.ID, ID: fmt.Sprint(s.ID, "-", round), Payload: []byte("true")}
				d.request(queue.Admin{Op: queue.Send, ID: call, Signal: signal})
			}
		}
	}
}

func (d *deployment) rollOut(b *sim.Build) {
	for _, i := range d.workers {
		d.replace(i, b)
	}
	d.scaleUp(b)
}

// replace restarts a worker with a build. The calls of every second one end with it, as in a container.
func (d *deployment) replace(i int, b *sim.Build) {
	if i%2 == 0 {
		d.LoseSlave(i, time.Second)
	} else {
		d.CrashSlave(i, time.Second)
	}
	d.world.Install(i, b)
	d.Run(3 * time.Second)
}

func (d *deployment) scaleUp(b *sim.Build) {
	for len(d.workers) < deployedWorkers {
		i := d.Slaves()
		d.world.AddSlave(sim.Machine{})
		d.world.Install(i, b)
		d.workers = append(d.workers, i)
		d.Until(time.Hour, func() bool { return d.world.SlaveID(i) != "" })
	}
}

func (d *deployment) list(f job.Filter) []job.Job {
	return d.admin(0, queue.Admin{Op: queue.List, Query: job.Query{Filter: f, Limit: job.MaxLimit}}).Jobs
}

func (d *deployment) openJobs() []job.Job {
	return d.list(job.Filter{States: slices.DeleteFunc(job.States(), job.State.Ended)})
}

// awaitRest gives every call that can end the time for that.
func (d *deployment) awaitRest() {
	limit := time.Duration(d.lastRound+1) * 3 * time.Minute
	for end := d.Now().Add(limit); d.Now().Before(end) && len(d.openJobs()) > 0; {
		d.Run(20 * time.Second)
	}
	d.checkSafety()
}
