package masterhttp

import (
	"cmp"
	"encoding/json"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/meros-project/meros/internal/mastercore"
	"github.com/meros-project/meros/internal/mesosjson"
	"github.com/meros-project/meros/internal/mesosv1"
	"github.com/meros-project/meros/internal/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

type slaveJSON struct {
	ID           offer.SlaveID             `json:"id"`
	Hostname     string                    `json:"hostname"`
	Port         int                       `json:"port"`
	PID          string                    `json:"pid"` // slave(1)@host:port, where others reach it
	Active       bool                      `json:"active"`
	Deactivated  bool                      `json:"deactivated"`
	State        string                    `json:"state"`
	Since        *time.Time                `json:"since,omitempty"`
	Draining     bool                      `json:"draining"`
	Drained      bool                      `json:"drained"`
	Version      string                    `json:"version,omitempty"`
	Tasks        int                       `json:"tasks"`
	Resources    map[string]any            `json:"resources"`
	Used         map[string]any            `json:"used_resources"`
	Offered      map[string]any            `json:"offered_resources"`
	Reserved     map[string]map[string]any `json:"reserved_resources"` // by role
	Unreserved   map[string]any            `json:"unreserved_resources"`
	Attributes   map[string]any            `json:"attributes"`
	RegionOfHost string                    `json:"region,omitempty"`
	Zone         string                    `json:"zone,omitempty"`
	*slaveDetails
}

// slaveDetails are resources with their reservations and volumes.
type slaveDetails struct {
	Full       resource.Resources            `json:"resources_full,omitempty"`
	Used       resource.Resources            `json:"used_resources_full"`
	Offered    resource.Resources            `json:"offered_resources_full"`
	Reserved   map[string]resource.Resources `json:"reserved_resources_full"`
	Unreserved resource.Resources            `json:"unreserved_resources_full"`
}

func slaveOf(s mastercore.Slave, full bool) slaveJSON {
	total := s.Slave.Resources
	out := slaveJSON{ID: s.ID, Hostname: s.Hostname, Port: portOf(s.Address), PID: mesosjson.PID("slave(1)", s.Address),
		Active: s.State == mastercore.SlaveConnected, Deactivated: !s.Active,
		State: string(s.State), Draining: s.Drain != nil, Drained: s.Drained, Version: s.Version, Tasks: s.Tasks,
		Resources: mesosjson.Amounts(total), Used: mesosjson.Amounts(s.Used), Offered: mesosjson.Amounts(s.Offered),
		Reserved: mesosjson.Reserved(total), Unreserved: mesosjson.Amounts(total.Unreserved()), Attributes: mesosjson.Attributes(s.Attributes),
		RegionOfHost: s.Domain.Region, Zone: s.Domain.Zone}
	if !s.Since.IsZero() {
		out.Since = &s.Since
	}
	if full {
		out.slaveDetails = &slaveDetails{Full: total, Used: s.Used, Offered: s.Offered, Reserved: mesosjson.ReservedFull(total), Unreserved: total.Unreserved()}
	}
	return out
}

// portOf is the port of host:port; 0 if there is none.
func portOf(address string) int {
	_, port, _ := net.SplitHostPort(address)
	n, _ := strconv.Atoi(port)
	return n
}

func (h *handler) slaves(w http.ResponseWriter, r *http.Request, v *mastercore.View) {
	only := offer.SlaveID(r.URL.Query().Get("slave_id"))
	list, recovered := []slaveJSON{}, []slaveJSON{}
	for s := range v.Slaves() {
		if only != "" && s.ID != only {
			continue
		}
		list = append(list, slaveOf(s, true))
		if s.State == mastercore.SlaveRecovering {
			recovered = append(recovered, slaveOf(s, false))
		}
	}
	reply(w, map[string]any{"slaves": list, "recovered_slaves": recovered})
}

type frameworkJSON struct {
	frameworkInfo
	Tasks          int `json:"tasks"` // how many; /state has them
	CompletedTasks int `json:"completed_tasks"`
}

type frameworkInfo struct {
	ID              offer.FrameworkID `json:"id"`
	Name            string            `json:"name"`
	User            string            `json:"user"`
	Role            string            `json:"role,omitempty"` // of one that has but one
	Roles           []string          `json:"roles"`
	Principal       string            `json:"principal,omitempty"`
	Hostname        string            `json:"hostname"`
	WebURL          string            `json:"webui_url"`
	Labels          []mesosjson.Label `json:"labels,omitempty"`
	Capabilities    []string          `json:"capabilities"`
	Checkpoint      bool              `json:"checkpoint"`
	Active          bool              `json:"active"`
	Connected       bool              `json:"connected"`
	Completed       bool              `json:"completed"`
	FailoverTimeout float64           `json:"failover_timeout"`   // seconds
	Remaining       float64           `json:"failover_remaining"` // seconds, while it is not connected
	Suppressed      []string          `json:"suppressed_roles,omitempty"`
	StandBy         bool              `json:"stand_by"` // its instances stand by for each other
}

func infoOf(f mastercore.Framework) frameworkInfo {
	out := frameworkInfo{ID: f.ID, Name: f.Name, User: f.User, Roles: f.Roles, Principal: f.Principal, Hostname: f.Hostname, WebURL: f.WebURL,
		Labels: mesosjson.Labels(f.Labels), Capabilities: mesosv1.Capabilities(f.Capabilities), Checkpoint: !f.NoCheckpoint,
		Active: f.Connected && !f.Completed, Connected: f.Connected, Completed: f.Completed, FailoverTimeout: f.FailoverTimeout.Seconds(),
		Remaining: f.Remaining.Seconds(), Suppressed: f.Suppressed, StandBy: f.Framework.Capabilities.Has(offer.StandBy)}
	if len(f.Roles) == 1 {
		out.Role = f.Roles[0]
	}
	return out
}

func frameworkOf(f mastercore.Framework) frameworkJSON {
	return frameworkJSON{infoOf(f), f.Tasks, f.Ended}
}

func (h *handler) frameworks(w http.ResponseWriter, r *http.Request, v *mastercore.View) {
	only := offer.FrameworkID(r.URL.Query().Get("framework_id"))
	if h.s.MesosCompat {
		d := newDocument(w)
		d.frameworks(v, only)
		d.close()
		return
	}
	live, completed := []frameworkJSON{}, []frameworkJSON{}
	for f := range v.Frameworks() {
		if only != "" && f.ID != only {
			continue
		}
		if f.Completed {
			completed = append(completed, frameworkOf(f))
		} else {
			live = append(live, frameworkOf(f))
		}
	}
	reply(w, map[string]any{"frameworks": live, "completed_frameworks": completed})
}

// A taskMaker shows tasks. Neighbours with equal resources share what is made of them.
type taskMaker struct {
	resources *resource.Resource
	amounts   json.RawMessage
}

func (m *taskMaker) show(t *mastercore.Task) mesosjson.Task {
	if len(t.Resources) == 0 || m.resources != &t.Resources[0] {
		m.resources = nil
		if len(t.Resources) > 0 {
			m.resources = &t.Resources[0]
		}
		m.amounts, _ = json.Marshal(mesosjson.Amounts(t.Resources)) // numbers and texts always have a form
	}
	out := mesosjson.Task{ID: t.ID, Name: t.Name, Framework: t.Framework, Executor: t.Executor, Slave: t.Slave, State: t.State, Resources: m.amounts,
		Role: t.Role, Statuses: []mesosjson.Status{}, Labels: mesosjson.Labels(t.Labels), Discovery: mesosjson.DiscoveryOf(t.Discovery)}
	if !t.Status.Time.IsZero() { // else nobody has said anything yet
		out.Statuses = append(out.Statuses, mesosjson.StatusOf(&t.Status, t.Address))
	}
	return out
}

type roleJSON struct {
	Name      string                     `json:"name"`
	Weight    resource.Scalar            `json:"weight"` // a number with decimals, as in Mesos
	Guarantee map[string]resource.Scalar `json:"guarantee,omitempty"`
	Limit     map[string]resource.Scalar `json:"limit,omitempty"`
	Preempt   offer.PreemptMode          `json:"preempt,omitempty"`

	Frameworks []string       `json:"frameworks"`
	Allocated  map[string]any `json:"allocated"`
	Offered    map[string]any `json:"offered"`
	Resources  map[string]any `json:"resources"` // allocated or offered
}

// roles lists every role that has a setting, a framework or resources.
func (h *handler) roles(w http.ResponseWriter, _ *http.Request, v *mastercore.View) {
	settings := map[string]*registry.RoleRecord{}
	for r := range v.Roles() {
		settings[r.Role] = r
	}
	held, used, offered := allotted(v), map[string]resource.Resources{}, map[string]resource.Resources{}
	for k, rs := range held.used {
		used[k.role] = used[k.role].Add(rs)
	}
	for k, rs := range held.offered {
		offered[k.role] = offered[k.role].Add(rs)
	}
	list := []roleJSON{}
	for _, r := range rolesWith(v, held) {
		name := r.GetName()
		row := roleJSON{Name: name, Weight: registry.DefaultWeight, Frameworks: []string{}, Allocated: mesosjson.Amounts(used[name]),
			Offered: mesosjson.Amounts(offered[name]), Resources: mesosjson.Amounts(used[name].Add(offered[name]))}
		for _, id := range r.GetFrameworks() {
			row.Frameworks = append(row.Frameworks, id.GetValue())
		}
		if s := settings[name]; s != nil {
			row.Weight, row.Guarantee, row.Limit, row.Preempt = cmp.Or(s.Weight, row.Weight), quantities(s.Guarantee), quantities(s.Limit), s.Preempt
		}
		list = append(list, row)
	}
	reply(w, map[string]any{"roles": list})
}

// quota answers with the roles that have one.
func (h *handler) quota(w http.ResponseWriter, _ *http.Request, v *mastercore.View) {
	type info struct {
		Role      string             `json:"role"`
		Guarantee resource.Resources `json:"guarantee"`
	}
	infos := []info{}
	for r := range v.Roles() {
		if len(r.Guarantee) == 0 {
			continue
		}
		amounts := make([]resource.Resource, len(r.Guarantee))
		for i, q := range r.Guarantee {
			amounts[i] = resource.NewScalar(q.Name, q.Amount)
		}
		if rs, err := resource.New(amounts...); err == nil { // the master has checked them
			infos = append(infos, info{r.Role, rs})
		}
	}
	reply(w, map[string]any{"infos": infos})
}

// weights answers with the roles that have one.
func (h *handler) weights(w http.ResponseWriter, _ *http.Request, v *mastercore.View) {
	type weight struct {
		Role   string          `json:"role"`
		Weight resource.Scalar `json:"weight"`
	}
	list := []weight{}
	for r := range v.Roles() {
		if r.Weight != 0 {
			list = append(list, weight{r.Role, r.Weight})
		}
	}
	reply(w, list)
}
