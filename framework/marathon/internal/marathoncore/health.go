package marathoncore

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

// A health is the state of one health check that the framework runs against an instance.
type health struct {
	index     int
	next      *timer    // of the next probe; nil while a regular one is in flight
	due       time.Time // of the next regular probe
	hasResult bool      // a probe has returned a result
	alive     bool
	outdated  bool      // it has not passed since the instance came back
	repeat    bool      // the probe in flight was sent before the instance came back
	sentAt    time.Time // of the last probe
	timedOut  bool      // the last result was no answer at all, after an earlier success
	unreached bool      // the last probe did not even reach the slave
	failures  int       // of regular probes, since the last pass
	since     time.Time // of the first of those failures
	first     time.Time // the first success
	last      time.Time // the last success
	failed    time.Time // the last failure
	cause     string    // of the last failure

	graceEnded bool // a regular probe has passed
	rechecking bool // from a failure until a regular probe passes
	strikes    int  // like failures, but only a regular probe resets it
	resting    bool // it gets no recheck before its next regular probe
	recheck    recheckState
}

// A recheck is an extra probe between the regular ones, so that an instance that recovers is soon
// available again. It neither counts towards a kill nor ends the grace period. An overloaded
// instance passes while it is idle, so a pass resets the count of failures. Where it would otherwise have
// been killed, its rechecks end instead, or they would keep an instance that rarely passes for ever.
type recheckState uint8

const (
	noRecheck recheckState = iota
	recheckInFlight
	recheckSuperseded // in flight, but a regular probe was sent since
)

const recheckInterval = 5 * time.Second

// firstProbe is when the first probe is made at the latest.
const firstProbe = 5 * time.Second

// healthy reports whether all health checks pass. An instance without checks is healthy.
func (i *instance) healthy() bool {
	if i.parts != nil {
		return i.healthyParts()
	}
	checks := i.def().HealthChecks
	for n := range checks {
		if checks[n].BySlave() && (i.slaveHealth == nil || !*i.slaveHealth) {
			return false
		}
		if !checks[n].BySlave() && !slices.ContainsFunc(i.health, func(h *health) bool { return h.index == n && h.alive }) {
			return false
		}
	}
	return true
}

// unhealthy reports whether a health check has failed outside its grace period. An instance in its
// grace period is neither healthy nor unhealthy.
func (i *instance) unhealthy() bool {
	return i.slaveHealth != nil && !*i.slaveHealth && !i.healthy() || slices.ContainsFunc(i.health, func(h *health) bool { return !h.alive && h.failures > 0 })
}

// healthKnown reports whether any health check has a result.
func (i *instance) healthKnown() bool {
	return i.slaveHealth != nil || slices.ContainsFunc(i.parts, func(p *part) bool { return p.slaveHealth != nil }) || slices.ContainsFunc(i.health, func(h *health) bool { return h.hasResult })
}

// beginHealth begins the checks of an instance that runs.
func (c *Core) beginHealth(i *instance) {
	i.health = []*health{}
	checks := i.def().HealthChecks
	for n := range checks {
		if checks[n].BySlave() {
			continue
		}
		h := &health{index: n}
		i.health = append(i.health, h)

		wait := min(seconds(checks[n].IntervalSeconds), firstProbe)
		if i.adopted { // it has had time to start under the earlier leader
			wait -= max(c.now.Sub(i.started), 0)
		}
		h.due = c.now.Add(max(wait, time.Millisecond)) // in a later Step than its status
		c.scheduleProbe(i, h)
	}
}

// scheduleProbe sets a check's timer for a recheck or the next regular probe, whichever is first.
func (c *Core) scheduleProbe(i *instance, h *health) {
	c.stopTimer(h.next)
	needsRecheck := h.rechecking && !h.resting && h.recheck == noRecheck && !i.terminating
	if at := c.now.Add(recheckInterval); needsRecheck && at.Before(h.due) {
		h.next = c.setTimer(at, func() { c.sendRecheck(i, h) })
	} else {
		h.next = c.setTimer(h.due, func() { c.sendProbe(i, h) })
	}
}

// sendProbe sends a regular probe. The check's timer stays nil until the result arrives.
func (c *Core) sendProbe(i *instance, h *health) {
	h.next = nil
	h.sentAt = c.now
	if h.recheck == recheckInFlight {
		h.recheck = recheckSuperseded
	}
	c.effect(i.healthProbe(h))
}

// sendRecheck keeps the timer running, so that a recheck that hangs delays no regular probe.
func (c *Core) sendRecheck(i *instance, h *health) {
	h.next = nil
	h.sentAt = c.now
	h.recheck = recheckInFlight
	c.scheduleProbe(i, h)

	probe := i.healthProbe(h)
	probe.Recheck = true
	c.effect(probe)
}

func (i *instance) healthProbe(h *health) Probe {
	k := &i.def().HealthChecks[h.index]
	return Probe{Instance: i.id, Check: h.index, Host: i.at.Hostname, IP: i.ip(), Port: i.def().CheckedPort(k, i.ports), Protocol: k.Protocol, Path: k.Path,
		Timeout: seconds(k.TimeoutSeconds), SlaveAddress: i.at.Address}
}

// ip returns the IP that the instance's slave advertises, or "".
func (i *instance) ip() string {
	if all := i.addresses(); len(all) > 0 {
		return all[0].IPAddress
	}
	return ""
}

func (c *Core) handleProbe(ev *Probed) {
	i := c.instances[ev.Instance]
	switch {
	case i == nil:
		return
	case ev.Check == Readiness:
		c.handleReadiness(i, ev)
		return
	}
	n := slices.IndexFunc(i.health, func(h *health) bool { return h.index == ev.Check })
	if n < 0 {
		return
	}

	switch h := i.health[n]; {
	case ev.Recheck:
		c.handleRecheck(i, h, ev)
	case h.next != nil: // no answer is expected
	case h.repeat:
		h.repeat = false
		c.sendProbe(i, h)
	default:
		c.handleRegularProbe(i, h, ev)
	}
}

func (c *Core) handleRecheck(i *instance, h *health, ev *Probed) {
	if h.recheck == recheckInFlight {
		c.applyHealthResult(i, h, ev)
	}
	h.recheck = noRecheck
	if h.next != nil {
		c.scheduleProbe(i, h)
	}
}

func (c *Core) handleRegularProbe(i *instance, h *health, ev *Probed) {
	c.applyHealthResult(i, h, ev)
	if expunged := c.instances[i.id] != i; expunged {
		return
	}

	h.rechecking = !ev.OK && (h.rechecking || !h.alive)
	h.resting = i.needsRest(h)
	h.due = c.now.Add(seconds(i.def().HealthChecks[h.index].IntervalSeconds))
	c.scheduleProbe(i, h)
}

// needsRest reports whether only rechecks have kept an instance from being killed. Instances rest in
// turn, so that an overloaded app is not out of service for a whole interval.
func (i *instance) needsRest(h *health) bool {
	limit := i.def().HealthChecks[h.index].MaxConsecutiveFailures
	if limit == 0 || h.strikes < limit || h.failures >= limit {
		return false
	}
	return h.resting || !i.isLastAwake()
}

// isLastAwake reports whether an app has other running instances, and all of them rest.
func (i *instance) isLastAwake() (last bool) {
	i.app.instances.Scan(func(_ uint64, other *instance) bool {
		if other == i || other.terminating || other.state != offer.Running {
			return true
		}
		last = slices.ContainsFunc(other.health, func(h *health) bool { return h.resting })
		return last
	})
	return last
}

// applyHealthResult sets an instance's health, and kills it after too many failed regular probes.
func (c *Core) applyHealthResult(i *instance, h *health, ev *Probed) {
	k := &i.def().HealthChecks[h.index]
	if ev.OK || ev.Status > 0 {
		c.lastProbeAnswer = c.now
	}
	if !ev.OK && (c.disconnected || unreachable(i.state)) {
		return // the fault may lie with this scheduler's network, or with the host
	}
	if !c.noteReach(i, h, ev) {
		return
	}
	h.hasResult = true
	c.markDirty(i.app) // its health is now known
	if k.IgnoreHTTP1xx && ev.Status >= 100 && ev.Status < 200 {
		return // it says nothing about the instance
	}

	h.timedOut = !ev.OK && ev.Status == 0 && !h.first.IsZero() && c.now.Sub(h.sentAt) >= seconds(k.TimeoutSeconds)
	if ev.OK {
		if h.first.IsZero() {
			h.first = c.now
		}
		h.outdated = false
		h.last = c.now
		h.failures = 0
	} else {
		h.failed, h.cause = c.now, ev.Cause
	}

	counted := !ev.Recheck && c.countResult(i, h, ev.OK)
	if h.alive != ev.OK {
		h.alive = ev.OK
		c.healthChanged(i, h.alive)
	}

	mayBeCut := h.timedOut && h.sentAt.Before(h.since.Add(shortCut)) && c.mayComeBack(i)
	condemned := i.terminating || i.replaced && mayBeCut
	failedTooOften := counted && k.MaxConsecutiveFailures > 0 && h.failures >= k.MaxConsecutiveFailures
	if failedTooOften && !condemned && !c.onHold() && !c.mayBePartitioned(i, h) {
		for _, kind := range []string{"unhealthy_task_kill_event", "unhealthy_instance_kill_event"} {
			c.publish(kind, fields{"appId": i.app.id, "taskId": i.id, "instanceId": i.id, "version": i.version.at, "reason": ev.Cause,
				"host": i.at.Hostname, "slaveId": i.at.Slave})
		}
		failure := c.recordFailure(i, i.at.Task, offer.Killed, fmt.Sprintf("killed because its %s health check failed: %s", k.Protocol, ev.Cause))
		c.supersedeBatch([]Change{failure})
		c.commit([]Change{failure}, false, func(string) {}) // losing it only loses a diagnostic
		i.noteSickHost(h)
		if !mayBeCut {
			c.terminateInstance(i)
			return
		}
		c.markReplaced(i)
	}
	c.reclassify(i)
}

// countResult counts a regular probe, and reports whether it was a failure outside the grace period.
func (c *Core) countResult(i *instance, h *health, passed bool) bool {
	k := &i.def().HealthChecks[h.index]
	if passed {
		h.graceEnded = true
		h.strikes = 0
		return false
	}
	if !h.graceEnded && c.now.Before(i.started.Add(seconds(k.GracePeriodSeconds))) {
		return false
	}

	h.strikes++
	h.failures++
	if h.failures == 1 {
		h.since = c.now
	}
	c.publish("failed_health_check_event", fields{"appId": i.app.id, "taskId": i.id, "instanceId": i.id, "healthCheck": k})
	return true
}

// partitionGrace is how long health checks kill nothing while no instance on any host answers.
const partitionGrace = 2 * time.Minute

// mayBePartitioned reports whether this scheduler's own network may be at fault: no instance has
// answered since this one began to fail, although other hosts are probed too. The session with the
// master soon detects a real partition.
func (c *Core) mayBePartitioned(i *instance, h *health) bool {
	if c.lastProbeAnswer.After(h.since) || !c.now.Before(h.since.Add(partitionGrace)) {
		return false
	}
	others := false
	c.apps.Scan(func(_ string, a *app) bool {
		a.instances.Scan(func(_ uint64, x *instance) bool {
			others = len(x.health) > 0 && x.at.Slave != i.at.Slave
			return !others
		})
		return !others
	})
	return others
}

// setSlaveHealth records the result of the health check that the slave runs.
func (c *Core) setSlaveHealth(i *instance, alive bool) {
	before := i.slaveHealth
	i.slaveHealth = &alive
	if before == nil && !alive || before != nil && *before == alive {
		return
	}
	c.healthChanged(i, alive)
}

func (c *Core) healthChanged(i *instance, alive bool) {
	c.publish("health_status_changed_event", fields{"appId": i.app.id, "taskId": i.id, "instanceId": i.id, "version": i.version.at, "alive": alive})
	c.publish("instance_health_changed_event", fields{"instanceId": i.id, "runSpecId": i.app.id, "runSpecVersion": i.version.at, "healthy": alive})
}

// probeReadiness probes a running instance until it is ready.
func (c *Core) probeReadiness(i *instance) {
	if i.readinessTimer != nil || i.ready || i.terminating || !i.heard || i.state != offer.Running {
		return
	}
	if i.def().Access.Private() { // its slave probes, and reports each change
		if i.check != nil {
			c.applyReadiness(i, &Probed{Status: i.check.Status})
		}
		return
	}
	r := &i.def().ReadinessChecks[0]
	// Should the answer get lost, this asks again.
	i.readinessTimer = c.setTimer(c.now.Add(seconds(r.TimeoutSeconds+r.IntervalSeconds)), func() { i.readinessTimer = nil; c.probeReadiness(i) })
	c.effect(Probe{Instance: i.id, Check: Readiness, Host: i.at.Hostname, IP: i.ip(), Port: i.def().ReadinessPort(r, i.ports),
		Protocol: r.Protocol, Path: r.Path, Timeout: seconds(r.TimeoutSeconds)})
}

func (c *Core) handleReadiness(i *instance, ev *Probed) {
	if i.ready || i.readinessTimer == nil {
		return
	}
	c.stopTimer(i.readinessTimer)
	i.readinessTimer = nil
	c.applyReadiness(i, ev)
	if !i.ready {
		interval := seconds(i.def().ReadinessChecks[0].IntervalSeconds)
		i.readinessTimer = c.setTimer(c.now.Add(interval), func() { i.readinessTimer = nil; c.probeReadiness(i) })
	}
}

func (c *Core) applyReadiness(i *instance, ev *Probed) {
	r := &i.def().ReadinessChecks[0]
	status := cmp.Or(ev.Status, 504)
	i.ready = slices.Contains(r.HTTPStatusCodesForReady, status)
	i.response = &marathontypes.Readied{Name: r.Name, TaskID: i.id, Ready: i.ready}
	if r.PreserveLastResponse {
		i.response.LastResponse = &marathontypes.ReadyMessage{Status: status, ContentType: ev.Type, Body: ev.Body}
	}
	c.markDirty(i.app) // its readiness is now known
	if i.ready && !i.terminating && i.pendingKill == nil {
		c.commit([]Change{i.entry()}, false, func(string) {}) // if it is lost, the next leader probes again
	}
	c.reclassify(i)
}
