package launcher_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/executor"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/internal/executorhost"
	"github.com/meros-project/meros/framework/internal/inlinecall"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/isolation/function"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A burstSite is a simulated cluster of two slaves with two cpus each, whose real workers run in a bubble.
type burstSite struct {
	*fleet
	world  *sim.World
	chore  *task.Function[chore, string]
	other  *task.Function[chore, string]
	worker function.Func
	clock  time.Time // the simulator's, when the bubble's last caught up
	offset time.Duration

	// These may change what passes between a worker and its slave. False drops it.
	onStatus  func(*offer.Status) bool
	onMessage func(p *burstWorker, data []byte) bool

	workers   []*burstWorker
	slots     []*slotLife
	submitted []string
	ended     map[string]launcher.Outcome // by job, as OnOutcomes has seen them

	mu   sync.Mutex // guards runs
	runs map[string][]*choreRun
}

type chore struct {
	Takes time.Duration
	Token string
}

// A choreRun is one run of a function. Its times are the simulator's.
type choreRun struct {
	attempt      offer.TaskID
	build        string
	began, ended time.Time
	stopped      error // why its context has ended early
	deadline     time.Duration
}

type slotLife struct {
	task         offer.Task
	began, ended time.Time
	turns        int
}

type buildKey struct{}

// withBursts runs a test on a new site.
func withBursts(t *testing.T, cfg frameworktest.Config, play func(*burstSite)) {
	synctest.Test(t, func(t *testing.T) {
		defer letWorkersRun(time.Hour)
		s := newBurstSite(t, cfg)
		play(s)
		s.checkQueues()
	})
}

func newBurstSite(t *testing.T, cfg frameworktest.Config) *burstSite {
	s := &burstSite{runs: map[string][]*choreRun{}, ended: map[string]launcher.Outcome{}}
	s.chore = task.Func("chore", s.runChore).With(task.Options{Warm: true})
	s.other = task.Func("other", s.runChore).With(task.Options{Warm: true})
	s.worker = task.Funcs(s.chore, s.other, s.steps())[warmcall.Worker]

	cfg.Slaves, cfg.Resources, cfg.NewExecutor, cfg.Runs = 2, resource.Must("cpus:2;mem:4096"), s.newWorker, runByCommand
	if cfg.Faults == 0 {
		cfg.Faults = frameworktest.Calm
	}
	taker := &worldTaker{T: t}
	s.fleet = &fleet{Cluster: frameworktest.New(taker, cfg), t: t}
	s.world, s.clock = taker.world, s.Now()
	s.offset = time.Until(s.clock)
	for i := range cfg.Slaves {
		s.install(i, "aaaaaaaaaaaa")
	}

	s.cfg.OnOutcomes = func(_ *launcher.Launcher, outcomes []launcher.Outcome, done func(error)) {
		for _, o := range outcomes {
			if o.Kind == launcher.Ended {
				s.ended[string(o.Task)] = o
			}
		}
		done(nil)
	}
	s.cfg.Core.JoinRoles = true
	s.l = append(s.l, s.launcher())
	s.f = append(s.f, s.Start(framework.Config{Name: "jobs", StandBy: true}, s.l[0]))
	s.Run(5 * time.Second)
	return s
}

func (s *burstSite) install(slave int, digest string) {
	s.world.Install(slave, &sim.Build{Digest: digest, Functions: []string{"chore", warmcall.Worker, "other", "steps"}})
}

func (s *burstSite) runChore(ctx context.Context, c chore) (string, error) {
	run := &choreRun{attempt: task.Attempt(ctx), build: ctx.Value(buildKey{}).(string), began: time.Now().Add(s.offset)}
	if deadline, limited := ctx.Deadline(); limited {
		run.deadline = time.Until(deadline)
	}
	workerTurns.Load()
	s.mu.Lock()
	s.runs[task.ID(ctx)] = append(s.runs[task.ID(ctx)], run)
	s.mu.Unlock()

	select {
	case <-time.After(c.Takes):
	case <-ctx.Done():
	}
	workerTurns.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	run.ended, run.stopped = time.Now().Add(s.offset), ctx.Err()
	return c.Token + "@" + string(run.attempt), ctx.Err()
}

// steps is a workflow of quick steps, which publishes how many it has done.
func (s *burstSite) steps() *task.Function[int, int] {
	return task.Workflow("steps", func(ctx context.Context, n int) (int, error) {
		for i := range n {
			if _, err := s.chore.Start(ctx, fmt.Sprint(i), chore{}).Wait(); err != nil {
				return 0, err
			}
		}
		return n, task.SaveCheckpoint(ctx, n)
	}).With(task.Options{Warm: true})
}

const quickChore = 2 * time.Millisecond

func (s *burstSite) choreOf(f *task.Function[chore, string], id string, takes time.Duration) launcher.Task {
	call, err := f.Task(id, chore{takes, "for-" + id})
	require.NoError(s.t, err)
	return call
}

func (s *burstSite) quickCalls(f *task.Function[chore, string], prefix string, n int) (calls []launcher.Task) {
	for i := range n {
		calls = append(calls, s.choreOf(f, fmt.Sprint(prefix, "-", i), quickChore))
	}
	return calls
}

// enqueue returns once the calls are stored, in this order.
func (s *burstSite) enqueue(lists ...[]launcher.Task) {
	for calls := range slices.Chunk(slices.Concat(lists...), launcher.MaxRequestTasks) {
		require.NoError(s.t, s.submit(0, calls...))
		for _, call := range calls {
			s.submitted = append(s.submitted, string(call.Task.ID))
		}
	}
}

// amidBacklog submits a call between quick ones of its kind, and returns its attempt once it runs in a slot.
func (s *burstSite) amidBacklog(f *task.Function[chore, string], id string, takes time.Duration) job.Attempt {
	s.enqueue(s.quickCalls(f, "before-"+id, 60), []launcher.Task{s.choreOf(f, id, takes)}, s.quickCalls(f, "after-"+id, 600))
	s.Until(time.Minute, func() bool { return len(s.runsOf(id)) > 0 })
	attempt := s.inspect(0, id).History[0]
	require.NotEmpty(s.t, attempt.Slot, "the test needs a call in a slot")
	return attempt
}

func (s *burstSite) runsOf(id string) []*choreRun {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.runs[id]
}

func (s *burstSite) openCalls() (n int) {
	open := slices.DeleteFunc(job.States(), job.State.Ended)
	return len(s.admin(0, queue.Admin{Op: queue.List, Query: job.Query{Filter: job.Filter{States: open}, Limit: 1}}).Jobs)
}

// drain waits for the end of all calls, and then of all slots.
func (s *burstSite) drain() {
	s.Until(2*time.Hour, func() bool { return s.openCalls() == 0 })
	s.Run(5 * time.Second)
}

// results asks for the result of each submitted call.
func (s *burstSite) results() map[string]launcher.Result {
	answers, results := map[string]*answer{}, map[string]launcher.Result{}
	for _, id := range s.submitted {
		answers[id] = s.send(0, launcher.Request{Wait: id})
	}
	for _, id := range s.submitted {
		require.NoError(s.t, s.await(answers[id]).err, "%s was confirmed", id)
		results[id] = answers[id].Result
	}
	return results
}

// breaches returns the broken promises, apart from the exempt calls: each call has the result of its own last
// attempt, and no attempt has run twice. With once, no call has run twice either.
func (s *burstSite) breaches(once bool, exempt ...string) error {
	s.drain()
	var all []error
	for id, r := range s.results() {
		if slices.Contains(exempt, id) {
			continue
		}
		runs := s.runsOf(id)
		attempts := map[offer.TaskID]bool{}
		for _, run := range runs {
			attempts[run.attempt] = true
		}
		token, attempt, _ := strings.Cut(strings.Trim(string(r.Data), `"`), "@")
		switch {
		case r.Err() != nil:
			all = append(all, fmt.Errorf("%s has failed: %w", id, r.Err()))
		case token != "for-"+id || !attempts[offer.TaskID(attempt)]:
			all = append(all, fmt.Errorf("%s has a foreign result: %q", id, r.Data))
		case len(attempts) < len(runs):
			all = append(all, fmt.Errorf("an attempt of %s has run twice", id))
		case once && len(runs) > 1:
			all = append(all, fmt.Errorf("%s has run %d times", id, len(runs)))
		}
	}
	return errors.Join(all...)
}

// turns counts the calls that workers were given in slots.
func (s *burstSite) turns() (n int) {
	for _, life := range s.slots {
		n += life.turns
	}
	return n
}

func (s *burstSite) lifeOf(slot offer.TaskID) *slotLife {
	for _, life := range slices.Backward(s.slots) {
		if life.task.ID == slot {
			return life
		}
	}
	return new(slotLife)
}

// A burstWorker hosts a real worker, and passes its statuses on after a moment.
type burstWorker struct {
	executorhost.Host // only Describe and Update are called

	site     *burstSite
	worker   realWorker
	session  *executor.Session // the worker's
	slave    *executor.Session // the simulator's
	statuses []offer.Status
	open     []offer.TaskID
	polling  bool
	crashes  bool
}

func (s *burstSite) newWorker(info offer.Executor) executor.Executor {
	_, build, _ := strings.Cut(string(info.ID), "+")
	digest, _, _ := strings.Cut(build, "~")
	p := &burstWorker{site: s, session: new(executor.Session)}
	executorhost.Bind(p.session, p)
	s.workers = append(s.workers, p)

	ctx := inlinecall.WithProgram(context.WithValue(context.Background(), buildKey{}, digest), digest)
	ctx = inlinecall.WithWorkerHost(ctx, func(worker any) { p.worker = worker.(realWorker) })
	require.NoError(s.t, s.worker(ctx, function.Task{}))
	return hostedBurstWorker{p}
}

func (p *burstWorker) Describe() (offer.Slave, offer.Framework, offer.Executor) {
	return p.slave.Slave(), p.slave.Framework(), p.slave.Info()
}

func (p *burstWorker) Update(st offer.Status) {
	workerTurns.Load()
	p.site.mu.Lock()
	defer p.site.mu.Unlock()
	p.statuses = append(p.statuses, st)
}

func (p *burstWorker) flush() error {
	statuses := p.statuses
	p.statuses = nil
	for _, st := range statuses {
		if st.State.Terminal() {
			p.open = slices.DeleteFunc(p.open, func(id offer.TaskID) bool { return id == st.TaskID })
			p.site.lifeOf(st.TaskID).ended = p.site.Now()
		}
		if p.site.onStatus == nil || p.site.onStatus(&st) {
			require.NoError(p.site.t, p.slave.Update(st))
		}
	}
	return nil
}

// run lets the worker take an event, and go on until it waits.
func (p *burstWorker) run(slave *executor.Session, event func() error) error {
	s := p.site
	p.slave = slave
	letWorkersRun(s.Now().Sub(s.clock))
	s.clock = s.Now()
	if p.crashes {
		return errors.New("the worker has crashed")
	}
	err := event()
	synctest.Wait()

	if len(p.open) > 0 && !p.polling {
		p.polling = true
		slave.After(3*time.Millisecond, func(context.Context, *executor.Session) error {
			p.polling = false
			return p.run(slave, p.flush)
		})
	}
	return err
}

// A hostedBurstWorker has the methods of an executor.
type hostedBurstWorker struct{ *burstWorker }

func (p hostedBurstWorker) Launch(ctx context.Context, s *executor.Session, t offer.Task) error {
	return p.run(s, func() error {
		p.open = append(p.open, t.ID)
		if warmcall.IsSlot(t.ID) {
			p.site.slots = append(p.site.slots, &slotLife{task: t, began: p.site.Now(), turns: 1})
		}
		return p.worker.Launch(ctx, p.session, t)
	})
}

func (p hostedBurstWorker) Kill(ctx context.Context, s *executor.Session, id offer.TaskID, policy offer.KillPolicy) error {
	return p.run(s, func() error { return p.worker.Kill(ctx, p.session, id, policy) })
}

func (p hostedBurstWorker) Message(ctx context.Context, s *executor.Session, data []byte) error {
	return p.run(s, func() error {
		if on := p.site.onMessage; on != nil && !on(p.burstWorker, data) {
			return nil
		}
		for e := range warmcall.Entries(data) {
			if e.Kind == warmcall.Run || e.Kind == warmcall.RunChecked {
				p.site.lifeOf(e.Slot).turns++
			}
		}
		return p.worker.Message(ctx, p.session, data)
	})
}

func (p hostedBurstWorker) Shutdown(ctx context.Context, s *executor.Session) error {
	return p.run(s, func() error { return errors.Join(p.worker.Shutdown(ctx, p.session), p.flush()) })
}

// deliverLater gives the worker a message after a delay.
func (p *burstWorker) deliverLater(delay time.Duration, data []byte) {
	p.slave.After(delay, func(ctx context.Context, s *executor.Session) error {
		return p.run(s, func() error { return p.worker.Message(ctx, p.session, data) })
	})
}

// editEntries rewrites a list of entries.
func editEntries(list []byte, edit func(*warmcall.Entry)) (edited []byte) {
	if !warmcall.IsList(list) {
		return list
	}
	for e := range warmcall.Entries(list) {
		edit(&e)
		edited = e.Append(edited)
	}
	return edited
}

func hasEntryFor(list []byte, attempt string) bool {
	return slices.ContainsFunc(slices.Collect(warmcall.Entries(list)), func(e warmcall.Entry) bool { return string(e.Attempt) == attempt })
}
