package slavecore

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/offer"
)

// maxCheckUpdates is the stream length at which check results are held back, so that a flapping
// task cannot fill the disk. The latest result is sent when there is room again.
const maxCheckUpdates = 4

// maxSpread bounds the jitter of first probes, which spreads out tasks that start together.
const maxSpread = 5 * time.Second

// checks is the state of the checks that the slave runs, from a task's start until its kill or end.
type checks struct {
	health, check  probing
	began          time.Time // the start of the grace period
	passed         bool      // a probe has passed, which ends the grace period
	failures       int       // in a row
	why            string    // describes the last result
	seen, reported checkResults
}

// checkResults holds the latest results of a task's checks.
type checkResults struct {
	known, healthy bool
	result         offer.CheckResult
}

// probing is one check. While it is active, exactly one of timer, waiting and probe is set.
type probing struct {
	spec    *offer.Check // nil: there is none
	timer   timer
	waiting bool
	probe   uint64 // in flight; zero if none
}

// A probe is in flight. It counts against MaxProbes until the shell answers, even if cancelled.
type probe struct {
	fw     *framework
	task   *task // nil if cancelled
	health bool
}

// A dueCheck waits for a probe slot.
type dueCheck struct {
	task   *task
	health bool
}

// newChecks returns the checks of a task that the slave is to make, nil if there are none.
func newChecks(t *task) *checks {
	if !t.hasOwnContainer() || t.info.Check == nil && t.info.Health == nil {
		return nil
	}
	k := &checks{}
	k.health.timer.kind, k.health.timer.task = timerHealth, t
	k.check.timer.kind, k.check.timer.task = timerCheck, t
	if h := t.info.Health; h != nil {
		k.health.spec = &h.Check
	}
	if s := t.info.Check; s != nil {
		k.check.spec = s
		k.seen.result.Kind = s.Kind
		k.reported = k.seen
	}
	return k
}

func (k *checks) of(health bool) *probing {
	if health {
		return &k.health
	}
	return &k.check
}

// beginChecks is called when a task runs, and again when a restarted slave has taken it over.
func (c *Core) beginChecks(t *task) {
	k := t.checks
	if k == nil || t.kill != nil || t.state.Terminal() {
		return
	}
	k.began, k.passed, k.failures = c.now, false, 0
	for _, p := range [...]*probing{&k.health, &k.check} {
		if p.spec != nil {
			spread := c.random.Uint64() % uint64(min(p.spec.EffectiveInterval()/2, maxSpread))
			c.timers.arm(&p.timer, c.now.Add(p.spec.EffectiveDelay()+time.Duration(spread)))
		}
	}
}

// endChecks stops a task's checks and cancels its probes.
func (c *Core) endChecks(t *task) {
	if t.checks == nil {
		return
	}
	for _, p := range [...]*probing{&t.checks.health, &t.checks.check} {
		c.timers.stop(&p.timer)
		p.waiting = false
		if under := c.probes[p.probe]; under != nil {
			under.task = nil
			c.emit(EndProbe{Probe: p.probe})
			p.probe = 0
		}
	}
}

// checkDue queues a check for a probe slot, which is usually free.
func (c *Core) checkDue(t *task, health bool) {
	t.checks.of(health).waiting = true
	t.fw.dueChecks = append(t.fw.dueChecks, dueCheck{t, health})
	c.probeNext()
}

// probeNext fills the free probe slots, each time from the framework with the fewest in flight. No
// framework gets more than half, so its hanging probes cannot starve the others.
func (c *Core) probeNext() {
	for len(c.probes) < c.cfg.MaxProbes {
		var next *framework
		for f := range c.frameworks.all {
			for len(f.dueChecks) > 0 && !f.dueChecks[0].task.checks.of(f.dueChecks[0].health).waiting {
				f.dueChecks = f.dueChecks[1:] // its task has ended since
			}
			if len(f.dueChecks) > 0 && f.probing < max(1, c.cfg.MaxProbes/2) && (next == nil || f.probing < next.probing) {
				next = f
			}
		}
		if next == nil {
			return
		}
		x := next.dueChecks[0]
		next.dueChecks = next.dueChecks[1:]
		if len(next.dueChecks) == 0 {
			next.dueChecks = nil
		}
		c.startProbe(x.task, x.health)
	}
}

func (c *Core) startProbe(t *task, health bool) {
	c.lastProbe++
	p := t.checks.of(health)
	p.waiting, p.probe = false, c.lastProbe
	c.probes[p.probe] = &probe{fw: t.fw, task: t, health: health}
	t.fw.probing++
	c.emit(Probe{Probe: p.probe, Container: t.container, PID: t.where.PID, Framework: t.fw.info, Task: t.info, Health: health})
}

// probed handles a probe's result and schedules the next one.
func (c *Core) probed(ev Probed) {
	x := c.probes[ev.Probe]
	if x == nil {
		return
	}
	delete(c.probes, ev.Probe)
	x.fw.probing--
	if t := x.task; t != nil {
		p := t.checks.of(x.health)
		p.probe = 0
		c.timers.arm(&p.timer, c.now.Add(p.spec.EffectiveInterval()))
		t.failIfTaken(&ev)
		ev.Result.Kind = p.spec.Kind
		switch {
		case ev.Void:
		case x.health:
			c.applyHealthResult(t, ev)
		default:
			t.checks.seen.result, t.checks.why = ev.Result, "check: "+ev.describe()
			c.reportChecks(t)
		}
	}
	c.probeNext()
}

// describe returns the result as text.
func (ev *Probed) describe() string {
	if ev.Error != "" {
		return ev.Error
	}
	return ev.Result.String()
}

// applyHealthResult applies the result of a health check, and counts failures in a row. Until the
// first success, those within the grace do not count.
func (c *Core) applyHealthResult(t *task, ev Probed) {
	k, h := t.checks, t.info.Health
	if ev.Result.Healthy() {
		k.passed, k.failures = true, 0
		k.seen.known, k.seen.healthy, k.why = true, true, "health check: "+ev.describe()
		c.reportChecks(t)
		return
	}
	if grace := h.EffectiveGrace(); !k.passed && grace > 0 && !c.now.After(k.began.Add(grace)) {
		return
	}
	k.failures++
	k.seen.known, k.seen.healthy, k.why = true, false, "health check: "+ev.describe()
	c.reportChecks(t)
	if k.failures < h.EffectiveFailures() {
		return
	}
	text := "it failed its " + k.why
	if k.failures > 1 {
		text = fmt.Sprintf("it failed its health check %d times in a row, most recently with: %s", k.failures, ev.describe())
	}
	c.note("task unhealthy", t.fw.id, t.info.ID, offer.ReasonTaskHealthCheckStatusUpdated, text)
	c.killTask(t, c.grace(t, nil), offer.ReasonTaskHealthCheckStatusUpdated, text)
}

// reportChecks sends an update if the checks' results have changed and the stream has room.
func (c *Core) reportChecks(t *task) {
	c.reportService(t) // at once, even if the stream has no room
	k := t.checks
	if k == nil || k.seen == k.reported || t.phase != phaseRunning || t.kill != nil || t.state != offer.Running ||
		len(t.stream.entries) >= maxCheckUpdates {
		return
	}
	reason := offer.ReasonTaskHealthCheckStatusUpdated
	if k.seen.known == k.reported.known && k.seen.healthy == k.reported.healthy {
		reason = offer.ReasonTaskCheckStatusUpdated
	}
	st := c.report(t, offer.Running, reason, k.why)
	st.Source = offer.SourceExecutor
	c.update(t, st, nil)
}

// attach adds the checks' results to a status. A terminal status has health only if the task was
// killed for failing its health check.
func (k *checks) attach(t *task, st *offer.Status) {
	k.reported = k.seen
	if t.info.Check != nil {
		result := k.seen.result
		st.Check = &result
	}
	healthy, known := k.seen.healthy, k.seen.known
	if st.State.Terminal() {
		healthy, known = false, t.kill != nil && t.kill.reason == offer.ReasonTaskHealthCheckStatusUpdated
	}
	if known {
		st.Healthy = &healthy
	}
}

// replay restores the reported results from a journaled status.
func (k *checks) replay(st *offer.Status) {
	if k == nil || st.State.Terminal() {
		return
	}
	k.seen.known, k.seen.healthy = st.Healthy != nil, st.Healthy != nil && *st.Healthy
	if st.Check != nil {
		k.seen.result = *st.Check
	}
	k.reported = k.seen
}

// verify checks the invariant of probing, and that only running tasks have active checks.
func (k *checks) verify(c *Core, t *task) error {
	if k == nil {
		return nil
	}
	active := t.phase == phaseRunning && t.kill == nil
	for _, p := range [...]*probing{&k.health, &k.check} {
		n := 0
		for _, is := range [...]bool{p.timer.armed(), p.waiting, p.probe != 0} {
			if is {
				n++
			}
		}
		switch {
		case active && p.spec != nil && n != 1:
			return fmt.Errorf("a check is due, waits and is under way %d times instead of once", n)
		case (!active || p.spec == nil) && n != 0:
			return fmt.Errorf("a check goes on in phase %s", phaseNames[t.phase])
		case p.probe != 0 && (c.probes[p.probe] == nil || c.probes[p.probe].task != t):
			return fmt.Errorf("probe %d is not known", p.probe)
		}
	}
	return nil
}

func (c *Core) verifyProbes() error {
	waiting, under := 0, 0
	for f := range c.frameworks.all {
		under += f.probing
		for _, x := range f.dueChecks {
			if x.task.checks.of(x.health).waiting && f.probing < max(1, c.cfg.MaxProbes/2) {
				waiting++
			}
		}
	}
	switch {
	case len(c.probes) > c.cfg.MaxProbes:
		return fmt.Errorf("%d probes are under way (allowed: %d)", len(c.probes), c.cfg.MaxProbes)
	case under > len(c.probes):
		return fmt.Errorf("%d probes are under way, but %d are counted", len(c.probes), under)
	case waiting > 0 && len(c.probes) < c.cfg.MaxProbes:
		return fmt.Errorf("%d checks wait although %d probes are under way", waiting, len(c.probes))
	}
	return nil
}
