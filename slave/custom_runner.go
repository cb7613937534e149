package slave

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A customRunner wraps a runner of the user's. It prepares each container's files before the runner
// hears of the container, and makes one call at a time.
type customRunner struct {
	s        *Slave
	name     string // empty for Config.Runner
	runner   isolation.Runner
	support  offer.Support
	preparer *preparer // nil for simulated containers

	events    func(isolation.Event)
	ctx       context.Context // ends with Close
	stop      context.CancelFunc
	preparing goexit.Group
	sandboxes sync.Map // paths by container, until it has ended

	mu      sync.Mutex // held during calls of runner
	pending map[string]*pendingStart
	failed  map[string]bool // containers of which the runner has not heard, until Forget
}

// A pendingStart is a container that is being prepared.
type pendingStart struct {
	cancel context.CancelFunc
	killed bool
	until  time.Duration // of the latest renewal; zero if there was none
	calls  []func()      // that follow Start
}

func newCustomRunner(s *Slave, name string, runner isolation.Runner) *customRunner {
	r := &customRunner{s: s, name: name, runner: runner, pending: map[string]*pendingStart{}, failed: map[string]bool{}}
	r.preparing.Exited = s.wg.Exited
	if d, ok := runner.(isolation.Declarer); !ok || !slices.Contains(d.Enforces(), isolation.FeatureSimulated) {
		r.support = s.cfg.runnerSupport(runner)
		r.preparer = newPreparer(s, runner)
	}
	return r
}

func (r *customRunner) String() string {
	if r.name == "" {
		return "the slave's runner"
	}
	return "runner " + r.name
}

// recover takes note of a container of the slave's previous run. It must precede Open.
func (r *customRunner) recover(spec *isolation.Spec) {
	if r.preparer != nil {
		r.sandboxes.Store(spec.Container, spec.Sandbox)
		r.preparer.recover(spec)
	}
}

func (r *customRunner) Open(known []string, events func(isolation.Event)) error {
	r.events = events
	r.ctx, r.stop = context.WithCancel(context.Background())
	if r.preparer == nil {
		return r.runner.Open(known, events)
	}
	return r.runner.Open(known, r.report)
}

// report completes an event and passes it on. The runner may call it while mu is held.
func (r *customRunner) report(ev isolation.Event) {
	if sandbox, ok := r.sandboxes.Load(ev.Container); ok {
		ev.Sandbox = cmp.Or(ev.Sandbox, sandbox.(string))
	}
	if ev.Kind != isolation.Started {
		r.sandboxes.Delete(ev.Container)
		r.preparer.cleanup(ev.Container)
	}
	r.events(ev)
}

// startChecked is Start, or a refusal if the runner cannot run the container.
func (r *customRunner) startChecked(spec *isolation.Spec, e *slavecore.Start) {
	if r.preparer == nil {
		r.Start(spec, e.Recovered)
		return
	}
	task := cmp.Or(e.Task, &offer.Task{Executor: e.Executor, Resources: e.Resources})
	needs := task.Needs()
	needs.Runner = ""
	var refusal error
	if missing := r.support.Missing(needs); missing != 0 {
		refusal = offer.Refuse(offer.ReasonUnsupported, fmt.Sprintf("%v cannot run the task, which needs %v", r, missing))
	} else if _, declares := r.runner.(isolation.Declarer); !declares && needs.Abilities&isolatingAbilities != 0 {
		r.preparing.Go(r.reportUndeclared)
	}
	r.begin(spec, e.Recovered, refusal)
}

func (r *customRunner) reportUndeclared() {
	r.s.report.SetProblem(offer.Problem{Code: "runner-undeclared", Severity: offer.SeverityWarning,
		Message: fmt.Sprintf("gave %v a task that asks for an image, a network, limits or a lease, without knowing that it enforces them", r),
		Advice:  "Implement isolation.Declarer in the runner. It then gets only tasks that it can run."})
}

func (r *customRunner) Start(spec *isolation.Spec, recovered bool) {
	if r.preparer != nil {
		r.begin(spec, recovered, nil)
		return
	}
	r.call(spec.Container, nil, func() { r.runner.Start(spec, recovered) })
}

// begin prepares and starts a container on a goroutine of its own, because inputs may take long.
func (r *customRunner) begin(spec *isolation.Spec, recovered bool, err error) {
	ctx, cancel := context.WithCancel(r.ctx)
	p := &pendingStart{cancel: cancel}
	r.mu.Lock()
	r.pending[spec.Container] = p
	r.mu.Unlock()
	r.preparing.Go(func() {
		defer cancel()
		var mounts []isolation.Mount
		mayRun := false // then its sandbox must be left as it is
		if recovered {
			mounts, mayRun = r.preparer.wasPrepared(spec)
		}
		if mayRun {
			err = nil
		} else if err == nil {
			r.sandboxes.Store(spec.Container, spec.Sandbox)
			mounts, err = r.preparer.prepare(ctx, spec)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.pending, spec.Container)
		switch {
		case r.ctx.Err() != nil: // the slave's next run goes on from here
		case p.killed && !mayRun:
			r.fail(spec, offer.Refuse(offer.ReasonTaskKilledDuringLaunch, "killed before it was started"))
		case err != nil:
			r.fail(spec, err)
		default:
			prepared := *spec
			prepared.Mounts = mounts
			prepared.LeaseUntil = cmp.Or(p.until, spec.LeaseUntil) // inputs may take longer than a lease
			r.runner.Start(&prepared, recovered)
			if p.until != 0 {
				r.runner.Renew(spec.Container, p.until)
			}
			for _, call := range p.calls {
				call()
			}
		}
	})
}

// fail needs mu.
func (r *customRunner) fail(spec *isolation.Spec, err error) {
	r.failed[spec.Container] = true
	ev := isolation.Event{Kind: isolation.StartFailed, Container: spec.Container, Reason: offer.ReasonContainerLaunchFailed, Message: err.Error(), Err: err}
	if refusal, ok := errors.AsType[*offer.Refusal](err); ok {
		ev.Reason, ev.Message = refusal.Reason, refusal.Message
	}
	r.report(ev)
}

// call calls the runner about a container. While that is being prepared, it calls early instead or, if
// early is nil, postpones the call until after Start.
func (r *customRunner) call(container string, early func(*pendingStart), call func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch p := r.pending[container]; {
	case r.failed[container]:
	case p == nil:
		call()
	case early != nil:
		early(p)
	default:
		p.calls = append(p.calls, call)
	}
}

func (r *customRunner) Adopt(container string) {
	r.call(container, nil, func() { r.runner.Adopt(container) })
}

func (r *customRunner) Kill(container string, sure bool) {
	kill := func() { r.runner.Kill(container, sure) }
	r.call(container, func(p *pendingStart) {
		p.killed = true
		p.cancel()
		p.calls = append(p.calls, kill) // for a recovered container, which may be running
	}, kill)
}

func (r *customRunner) Update(container string, resources resource.Resources, limits []offer.Limit) {
	r.call(container, nil, func() { r.runner.Update(container, resources, limits) })
}

func (r *customRunner) Renew(container string, until time.Duration) {
	r.call(container, func(p *pendingStart) { p.until = until }, func() { r.runner.Renew(container, until) })
}

// Signal implements isolation.Signaler, and does nothing unless the runner does too.
func (r *customRunner) Signal(container string, signal offer.Signal, once bool) {
	if signaler, ok := r.runner.(isolation.Signaler); ok {
		r.call(container, nil, func() { signaler.Signal(container, signal, once) })
	}
}

func (r *customRunner) Forget(container string) {
	r.call(container, nil, func() { r.runner.Forget(container) })
	r.mu.Lock()
	delete(r.failed, container)
	r.mu.Unlock()
	if r.preparer != nil {
		r.preparing.Go(func() { r.preparer.unmark(container) })
	}
}

func (r *customRunner) Close() error {
	r.stop()
	r.preparing.Wait()
	return r.runner.Close()
}
