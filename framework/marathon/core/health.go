package core

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// A health is what one of the framework's health checks says of an instance.
type health struct {
	index    int
	next     *alarm
	looked   bool // something has come of it
	alive    bool
	failures int       // in a row
	since    time.Time // of the first of them
	first    time.Time
	last     time.Time
	failed   time.Time
	cause    string
}

// firstProbe is when the first probe is made at the latest.
const firstProbe = 5 * time.Second

// healthy reports whether all health checks say so; an instance without any is.
func (i *instance) healthy() bool {
	if i.parts != nil {
		return i.healthyParts()
	}
	checks := i.def().HealthChecks
	for n := range checks {
		if checks[n].BySlave() && (i.told == nil || !*i.told) {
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
	return i.told != nil && !*i.told && !i.healthy() || slices.ContainsFunc(i.health, func(h *health) bool { return h.failures > 0 })
}

// known reports whether any health check has come to anything.
func (i *instance) known() bool {
	return i.told != nil || slices.ContainsFunc(i.parts, func(p *part) bool { return p.told != nil }) || slices.ContainsFunc(i.health, func(h *health) bool { return h.looked })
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
		h.next = c.at(c.now.Add(min(spec.Seconds(checks[n].IntervalSeconds), firstProbe)), func() { c.probe(i, h) })
	}
}

// probe looks at an instance.
func (c *Core) probe(i *instance, h *health) {
	h.next = nil
	k := &i.def().HealthChecks[h.index]
	c.effect(Probe{Instance: i.id, Check: h.index, Host: i.at.Hostname, IP: i.ip(), Port: spec.PortOf(k.PortIndex, k.Port, i.ports), Protocol: k.Protocol, Path: k.Path,
		Timeout: spec.Seconds(k.TimeoutSeconds)})
}

// ip returns the IP that the instance's slave advertises, or "".
func (i *instance) ip() string {
	if all := i.addresses(); len(all) > 0 {
		return all[0].IPAddress
	}
	return ""
}

func (c *Core) probed(ev *Probed) {
	i := c.instances[ev.Instance]
	switch {
	case i == nil:
		return
	case ev.Check == Readiness:
		c.answered(i, ev)
		return
	}
	n := slices.IndexFunc(i.health, func(h *health) bool { return h.index == ev.Check && h.next == nil })
	if n < 0 {
		return
	}
	h, k := i.health[n], &i.def().HealthChecks[ev.Check]
	h.next = c.at(c.now.Add(spec.Seconds(k.IntervalSeconds)), func() { c.probe(i, h) })
	if ev.OK || ev.Status > 0 {
		c.answer = c.now
	}
	if !ev.OK && (c.apart || unreachable(i.state)) {
		return // it is this program that nobody can reach, or the host
	}
	h.looked = true
	c.touch(i.app) // more is known of it
	if k.IgnoreHTTP1xx && ev.Status >= 100 && ev.Status < 200 {
		return // it says nothing about the instance
	}
	before := h.alive
	if ev.OK {
		if h.first.IsZero() {
			h.first = c.now
		}
		h.alive, h.failures, h.last = true, 0, c.now
	} else {
		h.failed, h.cause = c.now, ev.Cause
		if h.first.IsZero() && c.now.Before(i.started.Add(spec.Seconds(k.GracePeriodSeconds))) {
			c.reclass(i)
			return
		}
		h.alive = false
		if h.failures++; h.failures == 1 {
			h.since = c.now
		}
		c.publish("failed_health_check_event", fields{"appId": i.app.id, "taskId": i.id, "instanceId": i.id, "healthCheck": k})
	}
	if before != h.alive {
		c.healthChanged(i, h.alive)
	}
	if !h.alive && k.MaxConsecutiveFailures > 0 && h.failures >= k.MaxConsecutiveFailures && !i.doomed && !c.deaf(i, h) {
		for _, kind := range []string{"unhealthy_task_kill_event", "unhealthy_instance_kill_event"} {
			c.publish(kind, fields{"appId": i.app.id, "taskId": i.id, "instanceId": i.id, "version": i.version.at, "reason": ev.Cause,
				"host": i.at.Hostname, "slaveId": i.at.Slave})
		}
		failure := c.recordFailure(i, offer.Killed, fmt.Sprintf("killed because its %s health check failed: %s", k.Protocol, ev.Cause))
		c.overtake([]Change{failure})
		c.commit([]Change{failure}, false, func(string) {}) // losing it only loses a diagnostic
		c.end(i)
		return
	}
	c.reclass(i)
}

// doubt is for how long instances are not killed while not a single one on any host answers.
const doubt = 2 * time.Minute

// deaf reports whether it may be this program's own network that is ill: nobody has answered since the instance began to fail, and there are other
// hosts than its own. The session finds out soon.
func (c *Core) deaf(i *instance, h *health) bool {
	if c.answer.After(h.since) || !c.now.Before(h.since.Add(doubt)) {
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

// toldHealth takes what the slave says of its health check.
func (c *Core) toldHealth(i *instance, alive bool) {
	before := i.told
	i.told = &alive
	if before == nil && !alive || before != nil && *before == alive {
		return
	}
	c.healthChanged(i, alive)
}

func (c *Core) healthChanged(i *instance, alive bool) {
	c.publish("health_status_changed_event", fields{"appId": i.app.id, "taskId": i.id, "instanceId": i.id, "version": i.version.at, "alive": alive})
	c.publish("instance_health_changed_event", fields{"instanceId": i.id, "runSpecId": i.app.id, "runSpecVersion": i.version.at, "healthy": alive})
}

// Readied is what a readiness check has last come to.
type Readied struct {
	Name         string        `json:"name"`
	TaskID       string        `json:"taskId"`
	Ready        bool          `json:"ready"`
	LastResponse *ReadyMessage `json:"lastResponse,omitempty"`
}

// ReadyMessage is an answer to a readiness check.
type ReadyMessage struct {
	Status      int    `json:"status"`
	ContentType string `json:"contentType"`
	Body        string `json:"body"`
}

// askReady probes a running instance until it is ready.
func (c *Core) askReady(i *instance) {
	if i.asking != nil || i.ready || i.doomed || !i.heard || i.state != offer.Running {
		return
	}
	r := &i.def().ReadinessChecks[0]
	// Should the answer get lost, this asks again.
	i.asking = c.at(c.now.Add(spec.Seconds(r.TimeoutSeconds+r.IntervalSeconds)), func() { i.asking = nil; c.askReady(i) })
	c.effect(Probe{Instance: i.id, Check: Readiness, Host: i.at.Hostname, IP: i.ip(), Port: spec.PortOf(new(i.def().PortNamed(r.PortName)), nil, i.ports),
		Protocol: r.Protocol, Path: r.Path, Timeout: spec.Seconds(r.TimeoutSeconds)})
}

func (c *Core) answered(i *instance, ev *Probed) {
	if i.ready || i.asking == nil {
		return
	}
	r := &i.def().ReadinessChecks[0]
	status := ev.Status
	if status == 0 {
		status = 504
	}
	i.ready = slices.Contains(r.HTTPStatusCodesForReady, status)
	i.response = &Readied{Name: r.Name, TaskID: i.id, Ready: i.ready}
	if r.PreserveLastResponse {
		i.response.LastResponse = &ReadyMessage{Status: status, ContentType: ev.Type, Body: ev.Body}
	}
	c.unset(i.asking)
	i.asking = nil
	c.touch(i.app) // more is known of it
	if !i.ready {
		i.asking = c.at(c.now.Add(spec.Seconds(r.IntervalSeconds)), func() { i.asking = nil; c.askReady(i) })
	} else if !i.doomed && i.leaving == nil {
		c.commit([]Change{i.entry()}, false, func(string) {}) // if it is lost, the next leader probes again
	}
	c.reclass(i)
}
