package launcher_test

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/executor"
	"github.com/meros-project/meros/framework/internal/executorhost"
	"github.com/meros-project/meros/framework/internal/inlinecall"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/testutil/workflows"
	"github.com/meros-project/meros/isolation/function"
	"github.com/meros-project/meros/offer"
)

// A local step waits for the launcher in the middle of an attempt, which the simulator's model of a
// worker cannot do. So stories with local steps run the real worker, in a bubble whose clock follows
// the simulator's.

// realWorkers is the part of a deployment that runs them.
type realWorkers struct {
	programs map[string]function.Func // the worker of each build
	random   *rand.Rand
	clock    time.Time // the simulator's, when the bubble's last caught up

	mu        sync.Mutex                  // guards the whole deployment while functions run
	envelopes map[string]envelope.Attempt // by call: of its latest attempt
	reported  int                         // local steps
}

// workerTurns shows the race detector that the changes of a story precede what a timer of a worker
// starts later: letWorkersRun writes it, and lock reads it.
var workerTurns atomic.Int64

func letWorkersRun(d time.Duration) {
	workerTurns.Add(1)
	time.Sleep(d)
	synctest.Wait()
}

func (w *realWorkers) lock() {
	workerTurns.Load()
	w.mu.Lock()
}

// withLocalSteps changes the stories of even seeds. Both builds choose for themselves.
func (s story) withLocalSteps() story {
	if s.seed%2 == 0 {
		random := rand.New(rand.NewPCG(s.seed, 5))
		s.original, s.edited = s.original.WithLocalSteps(random), s.edited.WithLocalSteps(random)
	}
	return s
}

func (s story) hasLocalSteps() bool {
	isLocal := func(st workflows.Statement) bool { return st.Local }
	return slices.ContainsFunc(slices.Concat(s.original.Statements, s.edited.Statements), isLocal)
}

// The stories would also pass if every step were scheduled.
func TestDeploys_RunsLocalSteps(t *testing.T) {
	code := workflows.Code{Name: "order", Statements: []workflows.Statement{
		{ID: "s0", Kind: workflows.Step, Local: true}, {ID: "s1", Kind: workflows.Step}, {ID: "s2", Kind: workflows.Step, Local: true}}}
	inBubble(t, func(t *testing.T) {
		d := newDeployment(t, story{seed: 1, original: code, edited: code})
		d.awaitRest()
		d.checkEnds(false)
		require.Nil(t, d.broken)
		require.Equal(t, 2, d.real.reported)
		require.Equal(t, 3, d.inspect(0, "call0").Attempts, "one for its mark, and one for the scheduled step")
	})
}

// inBubble runs a story, and lets the goroutines of its lost workers end.
func inBubble(t *testing.T, play func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		defer letWorkersRun(time.Minute)
		play(t)
	})
}

// useRealWorkers precedes compile. It makes the code a warm task.Workflow whose steps may be local.
func (d *deployment) useRealWorkers() {
	w := &realWorkers{programs: map[string]function.Func{}, random: rand.New(rand.NewPCG(d.seed, 4)), clock: d.Now(),
		envelopes: map[string]envelope.Attempt{}}
	d.real = w

	options := d.env.Options
	d.env.Define, d.env.Warm = task.Workflow[int, workflows.Result], true
	d.env.Options = func(s workflows.Statement, o *task.Options) {
		options(s, o)
		o.Local = s.Local
	}
	d.env.Crash = func() {
		w.lock()
		defer w.mu.Unlock()
		d.crashed = true
		runtime.Goexit()
	}
	d.env.Linger = func(ctx context.Context) error {
		select {
		case <-time.After(workflows.SlowTime):
		case <-ctx.Done():
		}
		return ctx.Err()
	}
}

// guard makes an environment safe for the goroutines of workers.
func (d *deployment) guard(env workflows.Environment) workflows.Environment {
	w, apply, reach := d.real, env.Apply, env.Reach
	if w == nil {
		return env
	}
	env.Apply = func(id string) error {
		w.lock()
		defer w.mu.Unlock()
		return apply(id)
	}
	env.Reach = func(call string, i int) {
		w.lock()
		defer w.mu.Unlock()
		d.attempt = w.envelopes[call]
		reach(call, i)
	}
	return env
}

func (w *realWorkers) install(digest string, p *workflows.Program) {
	functions := []task.AnyFunction{p.Workflow}
	for _, f := range p.Steps {
		functions = append(functions, f)
	}
	if p.Retyped != nil {
		functions = append(functions, p.Retyped)
	}
	w.programs[digest] = task.Funcs(functions...)[warmcall.Worker]
}

// newWorker returns nil, for the simulator's own model, unless the deployment has real workers.
func (d *deployment) newWorker(info offer.Executor) executor.Executor {
	if d.real == nil {
		return nil
	}
	_, build, _ := strings.Cut(string(info.ID), "+")
	digest, _, _ := strings.Cut(build, "~") // a suspect's worker has a suffix
	program := d.real.programs[digest]
	if program == nil { // the slave has no functions
		program = task.Funcs()[warmcall.Worker]
	}

	p := &workerProcess{d: d, session: new(executor.Session)}
	executorhost.Bind(p.session, p)

	ctx := inlinecall.WithProgram(context.Background(), digest)
	ctx = inlinecall.WithWorkerHost(ctx, func(worker any) { p.worker = worker.(realWorker) })
	require.NoError(d.t, program(ctx, function.Task{}))
	return hostedWorker{p}
}

type realWorker interface {
	executor.Executor
	executor.Messenger
	executor.Shutdowner
}

// A workerProcess hosts a real worker. It holds the worker's statuses for a moment, so that a fault can
// come between a step's effect and its report.
type workerProcess struct {
	executorhost.Host // only the two methods below are called

	d        *deployment
	worker   realWorker
	session  *executor.Session // the worker's
	slave    *executor.Session // the simulator's
	statuses []offer.Status
	open     int // calls
	flushing bool
}

func (p *workerProcess) Describe() (offer.Slave, offer.Framework, offer.Executor) {
	return p.slave.Slave(), p.slave.Framework(), p.slave.Info()
}

func (p *workerProcess) Update(st offer.Status) {
	p.d.real.lock()
	defer p.d.real.mu.Unlock()
	p.statuses = append(p.statuses, st)
}

func (p *workerProcess) flush() error {
	synctest.Wait()
	statuses := p.statuses
	p.statuses = nil
	slices.SortStableFunc(statuses, func(a, b offer.Status) int { return cmp.Compare(a.TaskID, b.TaskID) })
	for _, st := range statuses {
		if st.State.Terminal() {
			p.open--
		}
		report := st.Data
		for e := range warmcall.Entries(st.Data) { // a local step has a slot's status to itself
			report = e.Data
		}
		if envelope.ParseLocalStep(report) != nil {
			p.d.real.reported++
		}
		require.NoError(p.d.t, p.slave.Update(st))
	}
	return nil
}

// run lets the worker take an event, and go on until it waits.
func (p *workerProcess) run(slave *executor.Session, event func() error) error {
	d, w := p.d, p.d.real
	p.slave = slave
	letWorkersRun(d.Now().Sub(w.clock))
	w.clock = d.Now()
	err := event()
	synctest.Wait()
	if d.crashed {
		d.crashed = false
		return errors.New("the worker has crashed")
	}

	if p.open > 0 && !p.flushing {
		p.flushing = true
		slave.After(time.Duration(10+w.random.IntN(300))*time.Millisecond, func(context.Context, *executor.Session) error {
			p.flushing = false
			return p.run(slave, p.flush)
		})
	}
	return err
}

func (p *workerProcess) Launch(ctx context.Context, s *executor.Session, t offer.Task) error {
	return p.run(s, func() error {
		p.noteEnvelope(t.ID, t.Data)
		p.open++
		return p.worker.Launch(ctx, p.session, t)
	})
}

func (p *workerProcess) noteEnvelope(attempt offer.TaskID, data []byte) {
	head, _ := envelope.Split(data)
	given, err := envelope.ParseAttempt(head)
	require.NoError(p.d.t, err)
	p.d.real.envelopes[cmp.Or(given.Job, string(attempt))] = given
}

func (p *workerProcess) Kill(ctx context.Context, s *executor.Session, id offer.TaskID, policy offer.KillPolicy) error {
	return p.run(s, func() error { return p.worker.Kill(ctx, p.session, id, policy) })
}

// A hostedWorker has the Message of an executor in place of that of a Host.
type hostedWorker struct{ *workerProcess }

func (p hostedWorker) Message(ctx context.Context, s *executor.Session, data []byte) error {
	return p.run(s, func() error {
		for e := range warmcall.Entries(data) {
			p.noteEnvelope(e.Attempt, e.Data)
		}
		return p.worker.Message(ctx, p.session, data)
	})
}

func (p *workerProcess) Shutdown(ctx context.Context, s *executor.Session) error {
	return p.run(s, func() error { return errors.Join(p.worker.Shutdown(ctx, p.session), p.flush()) })
}
