package baddays

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
)

// A process is an instance of an app, or the server of a pod's instance.
type process struct {
	*sim.Process
	app     *app
	number  int
	release release

	// These are as of the last observation.
	listed, serves, ended bool
	dropped               bool      // it served at the observation before, and no longer does
	servedAt              time.Time // when it last served; zero if it never has
	harmedAt              time.Time // when a fault last kept it from working
}

func (p *process) String() string {
	return fmt.Sprintf("%s#%d (release %d on s%d)", p.app.name, p.number, p.release.number, p.Slave+1)
}

// startProcess records the process that the simulator has just started, and says how it will end.
func (r *run) startProcess(random *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
	if task.Command.Value == sidecarCommand {
		return forever, offer.Exit{}
	}

	all := r.guest.Processes()
	p := &process{Process: all[len(all)-1], number: len(r.processes) + 1}
	var name string
	_, err := fmt.Sscanf(task.Command.Value, commandFormat, &name, &p.release.number, &p.release.behaviour)
	require.NoError(r.t, err)
	p.app = r.app(name)
	p.app.processes = append(p.app.processes, p)
	r.processes[task.ID] = p
	r.logf("  %v starts", p)

	switch lifetime := p.app.lifetime; {
	case p.release.behaviour == crashes:
		return time.Second, offer.Exit{Code: 1}
	case lifetime > 0:
		return lifetime/2 + time.Duration(random.Int64N(int64(lifetime))), offer.Exit{}
	}
	return forever, offer.Exit{}
}

// harmed reports whether something other than Meros keeps a process from working.
func (r *run) harmed(p *process) bool {
	h, now := r.hosts[p.Slave], r.now()
	exited := !p.Ended.IsZero() && p.Exit.Signal == 0
	hostFails := h.lost.covers(now) || h.sick.covers(now)
	return exited || hostFails || p.app.outage.covers(now)
}

// working reports whether a process would answer a request.
func (r *run) working(p *process) bool {
	up := p.Ended.IsZero() && r.since(p.Began) >= p.app.warmup
	return up && p.release.behaviour == works && !r.harmed(p)
}

func (r *run) status(p *process) int {
	if r.working(p) {
		return http.StatusOK
	}
	return http.StatusServiceUnavailable
}

func (r *run) answerSlave(_ *rand.Rand, task *offer.Task, _ *offer.Check, _ time.Duration) offer.CheckResult {
	return offer.CheckResult{Known: true, Status: r.status(r.processes[task.ID])}
}

func (r *run) answerMarathon(probe marathon.Probe, done func(marathon.Probed)) {
	p := r.processes[offer.TaskID(probe.Instance)]
	delay := time.Millisecond
	answer := marathon.Probed{OK: r.working(p), Status: r.status(p)}
	switch {
	case r.hosts[p.Slave].lost.covers(r.now()):
		delay = probe.Timeout
		answer = marathon.Probed{Cause: "timeout", Unreached: probe.SlaveAddress != ""}
	case !p.Ended.IsZero():
		answer = marathon.Probed{Cause: "connection refused"}
	}

	r.guest.After(delay, func() error {
		done(answer)
		return nil
	})
}

// observe brings the processes up to date, and applies the rules.
func (r *run) observe() {
	endpoints, complete := r.endpoints()
	for _, a := range r.apps {
		for _, p := range a.processes {
			p.dropped = false
			if !p.ended {
				// Like a slave, keep the endpoints that a new leader has not heard of yet.
				p.listed = endpoints[p.Task.ID] || p.listed && !complete
				r.observeProcess(p)
			}
		}
	}

	for _, a := range r.apps {
		for _, check := range rules {
			check(r, a)
		}
	}
}

func (r *run) endpoints() (tasks map[offer.TaskID]bool, complete bool) {
	view := r.cluster.Leading()
	if view == nil {
		return nil, false
	}

	services, complete := view.Services("")
	tasks = map[offer.TaskID]bool{}
	for _, service := range services {
		for _, endpoint := range service.Endpoints {
			tasks[endpoint.Task] = true
		}
	}
	return tasks, complete
}

func (r *run) observeProcess(p *process) {
	served := p.serves
	p.serves = p.listed && r.working(p)
	p.dropped = served && !p.serves
	p.ended = !p.Ended.IsZero()
	if p.serves {
		p.servedAt = r.now()
	}
	if r.harmed(p) {
		p.harmedAt = r.now()
	}

	switch {
	case p.ended:
		r.logf("  %v ends: %v", p, p.Exit)
	case p.dropped:
		r.logf("  %v no longer serves", p)
	case p.serves && !served:
		r.logf("  %v serves", p)
	}
}

func (a *app) count(matches func(*process) bool) (n int) {
	for _, p := range a.processes {
		if matches(p) {
			n++
		}
	}
	return n
}

func (a *app) serving() int { return a.count(func(p *process) bool { return p.serves }) }
