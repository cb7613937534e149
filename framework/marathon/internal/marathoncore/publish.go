package marathoncore

import (
	"slices"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// A Notice is an event for clients. Fields holds everything except eventType and timestamp.
type Notice struct {
	Type   string
	Time   spec.Time
	Fields map[string]any // not to be changed
}

type fields = map[string]any

func (c *Core) publish(kind string, f fields) {
	c.effect(Publish{Notice{kind, TimeOf(c.now), f}})
}

// publishCondition publishes an instance's new condition.
func (c *Core) publishCondition(i *instance, condition string) {
	c.publish("instance_changed_event", fields{"instanceId": i.id, "condition": condition, "runSpecId": i.app.id, "agentId": i.at.Slave, "host": i.at.Hostname,
		"runSpecVersion": i.version.at})
}

// condition returns Marathon's instance condition for a task state.
func condition(s offer.State) string {
	switch s {
	case offer.Staging:
		return "Staging"
	case offer.Starting:
		return "Starting"
	case offer.Running:
		return "Running"
	case offer.Finished:
		return "Finished"
	case offer.Failed:
		return "Failed"
	case offer.Killed:
		return "Killed"
	case offer.Killing:
		return "Killing"
	case offer.Error:
		return "Error"
	case offer.Dropped:
		return "Dropped"
	case offer.Unreachable:
		return "Unreachable"
	case offer.Unknown:
		return "Unknown"
	}
	return "Gone"
}

// message returns a status's message, or else describes its exit.
func message(st *offer.Status) string {
	if st.Message == "" && st.Exit != nil {
		return st.Exit.String()
	}
	return st.Message
}

// publishStatus publishes a task's status update.
func (c *Core) publishStatus(i *instance, st *offer.Status) {
	c.publish("status_update_event", fields{"slaveId": i.at.Slave, "taskId": i.id, "taskStatus": st.State, "message": message(st), "appId": i.app.id,
		"host": i.at.Hostname, "ipAddresses": i.addresses(), "ports": nonNil(i.ports), "version": i.version.at})
}

func (c *Core) publishUnknownEnd(st *offer.Status) {
	c.publish("unknown_instance_terminated_event", fields{"instanceId": st.TaskID, "runSpecId": "", "condition": condition(st.State)})
}

// plan returns a deployment as events show it, with its apps before and after.
func (c *Core) plan(d *deployment) fields {
	if d.cache.shown == nil {
		d.cache.shown = fields{"id": d.ID, "version": d.Version, "steps": steps(d),
			"original": c.affectedGroup(d, func(id string) spec.Time { return d.From[id] }),
			"target":   c.affectedGroup(d, func(string) spec.Time { return d.Version })}
	}
	return d.cache.shown
}

// affectedGroup returns the root group at a time, reduced to the deployment's apps.
func (c *Core) affectedGroup(d *deployment, at func(id string) spec.Time) any {
	apps, pods, version := []*spec.App{}, []*spec.Pod{}, spec.Time(0)
	for _, id := range d.ids() {
		a, ok := c.apps.Get(id)
		if !ok {
			continue
		}
		v := a.at(at(id))
		if v == nil || v.def == nil {
			continue
		}
		version = max(version, v.at)
		if v.def.Pod != nil {
			pods = append(pods, v.def.Pod)
		} else {
			apps = append(apps, v.def)
		}
	}
	return fields{"id": "/", "version": version, "apps": apps, "pods": pods, "groups": []any{}, "dependencies": []string{}}
}

func (c *Core) publishStep(kind string, d *deployment) {
	plan := c.plan(d)
	var now []marathontypes.Action
	if d.Step >= 1 && d.Step <= len(d.Steps) {
		now = plan["steps"].([]marathontypes.Step)[d.Step-1].Actions
	}
	c.publish(kind, fields{"plan": plan, "currentStep": fields{"actions": nonNil(now)}})
}

// publishRequest publishes the API events of an applied request.
func (c *Core) publishRequest(h *change) {
	r := &h.ask.Request
	switch r.Do {
	case marathontypes.CreatePod, marathontypes.PutPod, marathontypes.DeletePod:
		kind := map[marathontypes.Verb]string{marathontypes.CreatePod: "pod_created_event", marathontypes.PutPod: "pod_updated_event", marathontypes.DeletePod: "pod_deleted_event"}[r.Do]
		c.publish(kind, fields{"clientIp": r.Client, "uri": r.URI})
		return
	}
	for _, id := range h.draft.ids() {
		if def := h.draft.apps[id].def; def != nil && def.Pod == nil {
			c.publish("api_post_event", fields{"clientIp": r.Client, "uri": r.URI, "appDefinition": def})
		} else if def == nil {
			c.publish("app_terminated_event", fields{"appId": id})
		}
	}
}

// publishChecks publishes the removal and addition of an app's health checks.
func (c *Core) publishChecks(id string, from, to *spec.App) {
	had, has := 0, 0
	if from != nil {
		had = len(from.HealthChecks)
	}
	if to != nil {
		has = len(to.HealthChecks)
	}
	if from != nil && to != nil && slices.EqualFunc(from.HealthChecks, to.HealthChecks, func(x, y spec.HealthCheck) bool { return string(entry("", x).Value) == string(entry("", y).Value) }) {
		return
	}
	if had > 0 {
		c.publish("remove_health_check_event", fields{"appId": id})
	}
	for n := range has {
		c.publish("add_health_check_event", fields{"appId": id, "version": to.Version, "healthCheck": &to.HealthChecks[n]})
	}
}

func nonNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
