package marathoncore

import (
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/launchercore"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/offer"
)

// The views below are built for each call and belong to the caller. Only the definitions are
// shared, and they never change.

// addresses returns the IP that the instance's slave advertises. An instance has no others.
func (i *instance) addresses() []marathontypes.IPAddress {
	end := strings.LastIndexByte(i.at.Address, ':')
	if end <= 0 {
		return []marathontypes.IPAddress{}
	}
	host := strings.Trim(i.at.Address[:end], "[]")
	switch {
	case strings.Contains(host, ":"):
		return []marathontypes.IPAddress{{IPAddress: host, Protocol: "IPv6"}}
	case strings.Trim(host, "0123456789.") == "":
		return []marathontypes.IPAddress{{IPAddress: host, Protocol: "IPv4"}}
	}
	return []marathontypes.IPAddress{} // a name
}

// Queued is an app whose instances wait to be started.
type Queued struct {
	App   *spec.App
	Count int
	Since spec.Time
	Delay time.Duration  // left
	Tasks []offer.TaskID // of the first few instances
	Set   string         // by which the launcher counts the offers that it has examined for them
	// Why says what keeps an instance with volumes from running, if that is not a lack of offers.
	Why string
}

func (c *Core) taskOf(i *instance) marathontypes.Task {
	t := marathontypes.Task{ID: i.id, AppID: i.app.id, Host: i.at.Hostname, Ports: nonNil(i.ports), ServicePorts: []int{}, SlaveID: i.at.Slave, State: i.state,
		StagedAt: TimeOf(i.since), StartedAt: TimeOf(i.started), Version: i.version.at, IPAddresses: i.addresses(), CheckResult: i.check, LocalVolumes: []marathontypes.LocalVolume{},
		Region: i.at.Domain.Region, Zone: i.at.Domain.Zone, Role: i.def().Role, Available: i.class&available != 0,
		Outdated: i.version.configVersion != i.app.latest().configVersion}
	t.OutdatedSecrets = c.outdatedSecrets(i)
	if i.parts == nil && string(i.at.Task) != i.id {
		t.TaskID = i.at.Task
	}
	if !i.at.Launched.IsZero() {
		t.StagedAt = TimeOf(i.at.Launched)
	}
	if i.terminating && !i.state.Terminal() {
		t.State = offer.Killing
	}
	if i.parts == nil {
		t.ServicePorts = nonNil(i.def().ServicePorts())
	}
	for n, v := range i.def().Persistent() {
		t.LocalVolumes = append(t.LocalVolumes, marathontypes.LocalVolume{RunSpecID: i.app.id, ContainerPath: v.Path,
			PersistenceID: launchercore.VolumeID(offer.TaskID(i.volumeTaskID()), n)})
	}
	for _, h := range i.health {
		if h.alive || h.failures > 0 {
			t.HealthCheckResults = append(t.HealthCheckResults, marathontypes.HealthResult{Alive: h.alive, ConsecutiveFailures: h.failures,
				FirstSuccess: TimeOf(h.first), LastSuccess: TimeOf(h.last), LastFailure: TimeOf(h.failed),
				LastFailureCause: h.cause, InstanceID: i.id, TaskID: i.id})
		}
	}
	if i.slaveHealth != nil {
		t.HealthCheckResults = append(t.HealthCheckResults, marathontypes.HealthResult{Alive: *i.slaveHealth, InstanceID: i.id, TaskID: i.id})
	}
	return t
}

// NewApp returns a view with only a definition, which may be nil.
func NewApp(def *spec.App) marathontypes.App {
	v := marathontypes.App{App: def, Ports: []int{}, URIs: []string{}, Deployments: []spec.Ref{}}
	if def != nil {
		for _, p := range def.Served() {
			v.Ports = append(v.Ports, p.Port)
		}
		for i := range def.Fetch {
			v.URIs = append(v.URIs, def.Fetch[i].URI)
		}
	}
	return v
}

func (c *Core) appView(a *app, def *spec.App, tasks bool) marathontypes.App {
	v := NewApp(def)
	v.LastTaskFailure, v.TasksAvailable, v.VersionAvailable = a.failure, a.count(available, 0), a.versionAvailable()
	if tasks {
		v.Tasks = []marathontypes.Task{}
	}
	if a.deployment != nil {
		v.Deployments = append(v.Deployments, spec.Ref{ID: a.deployment.ID})
	}
	a.instances.Scan(func(_ uint64, i *instance) bool {
		switch {
		case i.state == offer.Running:
			v.TasksRunning++
			if i.healthKnown() && i.healthy() {
				v.TasksHealthy++
			} else if i.unhealthy() {
				v.TasksUnhealthy++
			}
		case i.staged():
			v.TasksStaged++
		}
		if tasks && i.placed() {
			v.Tasks = append(v.Tasks, c.taskOf(i))
		}
		if i.response != nil && a.mode != steady {
			v.ReadinessCheckResults = append(v.ReadinessCheckResults, i.response)
		}
		return true
	})
	return v
}

// App returns an app; false if there is none.
func (c *Core) App(id string, tasks bool) (marathontypes.App, bool) {
	a, ok := c.apps.Get(id)
	if !ok || a.latest().def == nil {
		return marathontypes.App{}, false
	}
	return c.appView(a, a.latest().def, tasks), true
}

// Apps returns the apps and pods in a group, sorted by ID, with their tasks if tasks is set.
func (c *Core) Apps(group string, tasks bool) []marathontypes.App {
	out := []marathontypes.App{}
	c.apps.Ascend(group, func(id string, a *app) bool {
		if !appid.Under(id, group) {
			return group == "/" || len(id) >= len(group) && id[:len(group)] == group
		}
		if a.latest().def != nil {
			out = append(out, c.appView(a, a.latest().def, tasks))
		}
		return true
	})
	return out
}

// Versions returns an app's versions, newest first, or none for an unknown app.
func (c *Core) Versions(id string) (out []spec.Time) {
	if a, ok := c.apps.Get(id); ok && a.latest().def != nil {
		for n := len(a.versions) - 1; n >= 0; n-- {
			if a.versions[n].def != nil {
				out = append(out, a.versions[n].at)
			}
		}
	}
	return out
}

// Version returns an app's definition at a version, or nil if it is not kept.
func (c *Core) Version(id string, at spec.Time) *spec.App {
	if a, ok := c.apps.Get(id); ok {
		if v := a.at(at); v != nil {
			return v.def
		}
	}
	return nil
}

// Task returns an instance; false if there is none.
func (c *Core) Task(id string) (marathontypes.Task, bool) {
	i := c.instances[id]
	if i == nil {
		return marathontypes.Task{}, false
	}
	return c.taskOf(i), true
}

func steps(d *deployment) []marathontypes.Step {
	out := []marathontypes.Step{}
	for _, s := range d.Steps {
		step := marathontypes.Step{Actions: []marathontypes.Action{}}
		for _, k := range s {
			if k.Pod {
				step.Actions = append(step.Actions, marathontypes.Action{Action: k.Do + "Pod", Pod: k.App})
			} else {
				step.Actions = append(step.Actions, marathontypes.Action{Action: k.Do + "Application", App: k.App})
			}
		}
		out = append(out, step)
	}
	return out
}

// Deployments returns the running deployments, oldest first.
func (c *Core) Deployments() []marathontypes.Deployment {
	out := []marathontypes.Deployment{}
	for _, d := range c.deployments {
		v := marathontypes.Deployment{ID: d.ID, Version: d.Version, AffectedApps: []string{}, AffectedPods: []string{}, Steps: steps(d), CurrentActions: []marathontypes.CurrentAction{},
			CurrentStep: min(d.Step, len(d.Steps)), TotalSteps: len(d.Steps)}
		pods := map[string]bool{}
		for _, s := range d.Steps {
			for _, k := range s {
				pods[k.App] = k.Pod
			}
		}
		for _, id := range d.ids() {
			if pods[id] {
				v.AffectedPods = append(v.AffectedPods, id)
			} else {
				v.AffectedApps = append(v.AffectedApps, id)
			}
		}
		if d.Step >= 1 && d.Step <= len(v.Steps) {
			for n, k := range v.Steps[d.Step-1].Actions {
				now := marathontypes.CurrentAction{Action: k, ReadinessCheckResults: []*marathontypes.Readied{}}
				if a, ok := c.apps.Get(d.Steps[d.Step-1][n].App); ok {
					now.ReadinessCheckResults = append(now.ReadinessCheckResults, c.appView(a, nil, false).ReadinessCheckResults...)
					now.TrialSecondsLeft = c.trialSecondsLeft(a)
				}
				v.CurrentActions = append(v.CurrentActions, now)
			}
		}
		out = append(out, v)
	}
	return out
}

// maxQueued is how many of the waiting instances of an app are named.
const maxQueued = 10

// Queue returns the apps whose instances wait for a place, for their volumes, or for the end of a delay.
func (c *Core) Queue() (out []Queued) {
	c.apps.Scan(func(_ string, a *app) bool {
		missing := max(0, a.target()-a.count(0, terminating|inactive))
		why := c.volumeWait(a)
		if a.want.def == nil || why == "" && a.waiting == 0 && (missing == 0 || !a.backoffUntil.After(c.now)) {
			return true
		}
		q := Queued{App: a.want.def, Count: a.waiting + missing, Since: TimeOf(a.waitingSince), Delay: max(0, a.backoffUntil.Sub(c.now)), Set: a.want.set(), Why: why}
		if why != "" && a.waitingSince.IsZero() {
			q.Since = TimeOf(a.condition.shortSince)
		}
		a.instances.Scan(func(_ uint64, i *instance) bool {
			switch {
			case i.waits && i.parts != nil:
				for _, p := range i.parts {
					q.Tasks, q.Set = append(q.Tasks, offer.TaskID(p.id)), i.id
				}
				if lead := i.lead(); lead != nil && lead.at.Task == "" {
					q.Set = a.id
				}
			case i.waits:
				q.Tasks = append(q.Tasks, offer.TaskID(i.id))
			}
			return len(q.Tasks) < maxQueued
		})
		out = append(out, q)
		return true
	})
	return out
}
