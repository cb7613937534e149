package marathoncore

import (
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/internal/core/taskend"
	"github.com/meros-project/meros/offer"
)

// A part is a container of an instance of a pod: a task of its own.
type part struct {
	id          string // of the task: that of the instance, and the container's name
	of          *instance
	def         *spec.App
	at          core.Placed
	ports       []int
	state       offer.State
	slaveHealth *bool // its health
	ended       *offer.Status
	number      int
	ran         bool // it was running, or may have been, so its volumes may hold data
	exited      bool // before the pod had reached its minimum uptime
	deferred    bool // it is submitted once the lead container has a place
}

// addParts creates the containers of a pod's instance. It does nothing for an app.
func (c *Core) addParts(i *instance) {
	i.parts = newParts(i)
	for _, p := range i.parts {
		c.parts[p.id] = p
	}
}

func newParts(i *instance) (parts []*part) {
	if pod := i.def().Pod; pod != nil {
		for n, def := range pod.Parts() {
			parts = append(parts, &part{id: i.id + "." + pod.Containers[n].Name, of: i, def: def, state: offer.Staging, number: n})
		}
	}
	return parts
}

// volumeOwner returns the container that has a pod's persistent volumes; nil if there is none.
func (i *instance) volumeOwner() *part {
	if i.parts == nil || !i.def().Resident() {
		return nil
	}
	return i.parts[i.def().Pod.VolumeOwner()]
}

// lead returns the container that is placed before the others; nil if there is none.
func (i *instance) lead() *part {
	if n := i.def().Pod.Lead(); n >= 0 {
		return i.parts[n]
	}
	return nil
}

// followerTimeout is how long the other containers wait for room beside the lead container before
// an instance without persistent volumes is placed again.
const followerTimeout = time.Minute

// launchPod submits the containers of an instance as a group on one host. Members of such a group
// cannot have persistent volumes or be counted with other instances, so a lead container is
// submitted alone, and the others follow it.
func (c *Core) launchPod(i *instance) {
	if lead := i.lead(); lead != nil {
		i.separate = true
		for _, p := range i.parts {
			p.deferred = p != lead
		}
		t := c.partTask(lead)
		t.Retry = &core.Retry{Losses: core.Never}
		i.bindVolumes(&t)
		c.effect(Launch{t})
		return
	}
	g := core.Group{ID: i.id, Retry: &core.Retry{Losses: core.Never}, Priority: i.def().Priority, Preempt: i.def().Preempt}
	for _, p := range i.parts {
		t := c.partTask(p)
		t.Priority, t.Preempt = 0, false // the group has them
		g.Tasks = append(g.Tasks, t)
	}
	c.effect(LaunchGroup{g})
}

// launchDeferred submits the other containers to the lead container's host.
func (c *Core) launchDeferred(lead *part) {
	i := lead.of
	if !i.placed() && !i.def().Resident() {
		c.setTimer(c.now.Add(followerTimeout), func() {
			if c.instances[i.id] == i && !i.placed() {
				c.terminateInstance(i)
			}
		})
	}
	for _, p := range i.parts {
		if p.deferred && p.ended == nil {
			p.deferred = false
			t := c.partTask(p)
			t.Retry, t.Attempts = &core.Retry{Losses: core.Never}, lead.at.Attempt-1
			t.Constraints = []core.Constraint{{Field: core.FieldHostname, Op: core.Is, Value: lead.at.Hostname}}
			c.effect(Launch{t})
		}
	}
}

// killPart ends a container that the launcher knows on its own.
func (c *Core) killPart(p *part) {
	switch {
	case p.ended != nil:
	case p.deferred:
		p.state, p.ended = offer.Killed, &offer.Status{State: offer.Killed}
	default:
		c.effect(Kill{p.id, p.of.killPolicy(p.def)})
	}
}

func (c *Core) partTask(p *part) core.Task {
	t := p.def.Task(p.id, nil)
	t.Retry, t.Set, t.Role, t.AcceptedRoles = nil, p.of.id, p.of.def().Role, p.of.def().AcceptedResourceRoles
	t.Constraints = p.of.def().Rules()
	t.Preferences = p.of.def().PreferredRules()
	if p == p.of.lead() {
		t.Set = p.of.app.id // it stands for the instance in constraints
	} else {
		t.Constraints = append(t.Constraints, core.Constraint{Field: core.FieldHostname, Op: core.Cluster})
	}
	t.Task.Budget, t.Task.Gang = p.of.budget(), p.of.id
	return t
}

// handlePartOutcome applies an outcome to a container and returns the changes to store. The
// instance ends with its last container.
func (c *Core) handlePartOutcome(p *part, o *core.Outcome) (changes []Change) {
	i := p.of
	if !i.uptimeReached && (o.Status.State.Terminal() || taskend.Announced(&o.Status)) {
		p.exited = true
	}

	switch o.Kind {
	case core.Launching:
		p.at, p.ports = o.Placed, p.def.Ports(o.Placed.Ports)
		if i.placedParts() == len(i.parts) {
			c.setPlace(i, o.Placed)
			i.state = offer.Staging
			i.app.stopWaiting(i)
			c.publishCondition(i, "Provisioned")
		}
		if p == i.lead() {
			c.launchDeferred(p)
		}
		if p == i.volumeOwner() {
			c.noteNotResized(i, o)
			return []Change{i.entry(), {Key: volumePrefix + p.id}}
		}
		return []Change{i.entry()}
	case core.Changed, core.Returned:
		p.state = o.Status.State
		p.ran = p.ran || p.state == offer.Running
		if o.Status.Healthy != nil {
			p.slaveHealth = o.Status.Healthy
		}
		if !p.state.Terminal() {
			st := i.combinedStatus(&o.Status)
			if c.applyStatus(i, &st) {
				changes = append(changes, i.entry())
			}
			return changes
		}
	case core.Ended, core.Retrying, core.Replacing:
		p.state = o.Status.State
	default:
		return nil
	}
	if p.ended == nil {
		end := o.Status
		p.ended, p.state = &end, end.State
		if end.State == offer.Finished {
			i.app.finishedParts++
		}
		// The slave ends the rest of a launch group, but not after exit status 0.
		if end.State != offer.Finished && i.separate && !i.terminating {
			for _, other := range i.parts {
				c.killPart(other)
			}
		}
	}
	cause := p.ended
	for _, other := range i.parts {
		if other.ended == nil {
			if p.ended.State == offer.Finished {
				c.reclassify(i)
				return []Change{i.entry()} // so that the next leader does not adopt it
			}
			return nil
		}
		if other.ended.State != offer.Finished && (cause.State == offer.Finished || cause.State == offer.Killed) {
			cause = other.ended
		}
	}
	if owner := i.volumeOwner(); owner != nil {
		changes = c.releaseVolumes(i, owner.ended)
	}
	changes = append(changes, Change{Key: instancePrefix + i.id})
	if failure := c.handleEnd(i, cause, o.Why); failure != nil {
		changes = append(changes, *failure)
	}
	return changes
}

func (i *instance) placedParts() (n int) {
	for _, p := range i.parts {
		if p.at.Task != "" {
			n++
		}
	}
	return n
}

// combinedStatus derives a pod instance's status from its containers. It runs when all of them do,
// and is as healthy as the least healthy.
func (i *instance) combinedStatus(last *offer.Status) offer.Status {
	st := *last
	st.TaskID = offer.TaskID(i.id)
	st.Healthy = nil
	for _, p := range i.parts {
		switch {
		case unreachable(p.state):
			st.State = p.state
		case p.state != offer.Running && !p.state.Terminal() && !unreachable(st.State):
			st.State = p.state
		}
		if p.slaveHealth != nil && (st.Healthy == nil || !*p.slaveHealth) {
			st.Healthy = p.slaveHealth
		}
	}
	return st
}

// healthyParts reports whether every container with a health check is healthy or has finished.
func (i *instance) healthyParts() bool {
	return !slices.ContainsFunc(i.parts, func(p *part) bool {
		return len(p.def.HealthChecks) > 0 && p.state != offer.Finished && (p.slaveHealth == nil || !*p.slaveHealth)
	})
}

// editPod sets or removes a pod.
func (c *Core) editPod(h *change) *spec.Error {
	r, f := &h.ask.Request, h.draft
	before := c.latest(r.ID).def
	switch isPod := before != nil && before.Pod != nil; {
	case r.Do == marathontypes.DeletePod && !isPod:
		return Errorf(404, "Pod '%s' does not exist", r.ID)
	case r.Do == marathontypes.PutPod && before != nil && !isPod:
		return spec.Invalid("/id", "is %s, must not be that of an app", r.ID)
	}
	if r.Do == marathontypes.DeletePod {
		f.set(r.ID, nil)
		return nil
	}
	def, err := h.reader.Pod(r.ID, r.Body)
	if err != nil {
		return err
	}
	if r.KeepScale {
		return c.rollBackPod(h, def)
	}
	if r.Do == marathontypes.CreatePod && c.latest(def.ID).def != nil {
		return h.exists("Pod \"%s\" already exists", def.ID)
	}
	f.set(def.ID, def)
	h.result.App, h.result.Created = def, before == nil
	return nil
}

// PodStatus is a pod with its instances.
type PodStatus struct {
	ID                 string        `json:"id"`
	Spec               *spec.Pod     `json:"spec"`
	Status             string        `json:"status"`
	StatusSince        spec.Time     `json:"statusSince"`
	Instances          []PodInstance `json:"instances"`
	TerminationHistory []Termination `json:"terminationHistory"`
	LastUpdated        spec.Time     `json:"lastUpdated"`
	LastChanged        spec.Time     `json:"lastChanged"`
	VersionAvailable   bool          `json:"versionAvailable"` // all instances of this version were once available
}

// Termination describes an instance's unexpected end. Only the last one is kept.
type Termination struct {
	InstanceID   string    `json:"instanceID"`
	StartedAt    spec.Time `json:"startedAt"` // null: it is not kept
	TerminatedAt spec.Time `json:"terminatedAt"`
	Message      string    `json:"message"`
	// TaskID is that of the container that failed, or else InstanceID.
	TaskID string `json:"taskId"`
}

// PodInstance is the status of one instance of a pod.
type PodInstance struct {
	ID            string              `json:"id"`
	Status        string              `json:"status"`
	StatusSince   spec.Time           `json:"statusSince"`
	AgentHostname string              `json:"agentHostname"`
	AgentID       offer.SlaveID       `json:"agentId"`
	Containers    []ContainerInstance `json:"containers"`
	SpecReference string              `json:"specReference"`
	LastUpdated   spec.Time           `json:"lastUpdated"`
	LastChanged   spec.Time           `json:"lastChanged"`
	// Outdated and OutdatedSecrets are as in a Task.
	Outdated        bool     `json:"outdated,omitempty"`
	OutdatedSecrets []string `json:"outdatedSecrets,omitempty"`
}

// ContainerInstance is the status of one container of a PodInstance.
type ContainerInstance struct {
	Name        string             `json:"name"`
	Status      offer.State        `json:"status"`
	StatusSince spec.Time          `json:"statusSince"`
	ContainerID string             `json:"containerId"`
	Endpoints   []EndpointInstance `json:"endpoints"`
	LastUpdated spec.Time          `json:"lastUpdated"`
	LastChanged spec.Time          `json:"lastChanged"`
}

// EndpointInstance is a port that a container has.
type EndpointInstance struct {
	Name              string `json:"name"`
	AllocatedHostPort int    `json:"allocatedHostPort"`
	Healthy           *bool  `json:"healthy,omitempty"`
}

// Pod returns a pod's state; false if there is none.
func (c *Core) Pod(id string) (PodStatus, bool) {
	a, ok := c.apps.Get(id)
	if !ok || a.latest().def == nil || a.latest().def.Pod == nil {
		return PodStatus{}, false
	}
	now := TimeOf(c.now)
	v := PodStatus{ID: id, Spec: a.latest().def.Pod, Status: "STABLE", StatusSince: a.latest().at, Instances: []PodInstance{}, TerminationHistory: []Termination{},
		LastUpdated: now, LastChanged: a.latest().at, VersionAvailable: a.versionAvailable()}
	if n := a.latest().def.Instances; a.want != a.latest() || a.count(available, stale) != n || a.count(0, 0) != n {
		v.Status = "DEGRADED"
	}
	if f := a.failure; f != nil {
		end := Termination{InstanceID: a.instanceOfTask(f.TaskID), TaskID: f.TaskID, TerminatedAt: f.Timestamp, Message: f.Message}
		v.TerminationHistory = append(v.TerminationHistory, end)
	}
	a.instances.Scan(func(_ uint64, i *instance) bool {
		view := i.podView(now)
		view.Outdated = i.version.configVersion != a.latest().configVersion
		view.OutdatedSecrets = c.outdatedSecrets(i)
		v.Instances = append(v.Instances, view)
		return true
	})
	return v, true
}

// instanceOfTask removes the container's name and the attempt from the ID of a task.
func (a *app) instanceOfTask(id string) string {
	prefix := appid.Safe(a.id) + "."
	uuid, _, _ := strings.Cut(strings.TrimPrefix(id, prefix), ".")
	return prefix + uuid
}

func (i *instance) podView(now spec.Time) PodInstance {
	status := "PENDING"
	switch {
	case i.terminating:
		status = "TERMINAL"
	case i.class&available != 0:
		status = "STABLE"
	case i.runs():
		status = "DEGRADED"
	case i.placed():
		status = "STAGING"
	}
	since := TimeOf(i.since)
	if !i.started.IsZero() {
		since = TimeOf(i.started)
	}
	v := PodInstance{ID: i.id, Status: status, StatusSince: since, AgentHostname: i.at.Hostname, AgentID: i.at.Slave, Containers: []ContainerInstance{},
		SpecReference: "/v2/pods" + i.app.id + "::versions/" + i.version.at.String(), LastUpdated: now, LastChanged: since}
	for _, p := range i.parts {
		k := ContainerInstance{Name: i.def().Pod.Containers[p.number].Name, Status: p.state, StatusSince: since, ContainerID: p.id, Endpoints: []EndpointInstance{},
			LastUpdated: now, LastChanged: since}
		for n, port := range p.ports {
			k.Endpoints = append(k.Endpoints, EndpointInstance{p.def.Served()[n].Name, port, p.slaveHealth})
		}
		v.Containers = append(v.Containers, k)
	}
	return v
}

// PodInstance returns an instance of a pod; false if there is none.
func (c *Core) PodInstance(id string) (PodInstance, bool) {
	i := c.instances[id]
	if i == nil || i.parts == nil {
		return PodInstance{}, false
	}
	return i.podView(TimeOf(c.now)), true
}
