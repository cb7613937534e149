package masterhttp

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/mesosjson"
	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// wholeState are the parts of what GET_STATE answers. As with those below, the first says that there is such a list, even if it is empty.
func wholeState(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse_GetState] {
	type state = mesosv1.OperatorResponse_GetState
	return func(yield func(*state) bool) {
		for _, parts := range []iter.Seq[*state]{
			each(tasks(v), func(p *mesosv1.OperatorResponse_GetTasks) *state { return &state{GetTasks: p} }),
			each(executors(v), func(p *mesosv1.OperatorResponse_GetExecutors) *state { return &state{GetExecutors: p} }),
			each(frameworks(v), func(p *mesosv1.OperatorResponse_GetFrameworks) *state { return &state{GetFrameworks: p} }),
			each(agents(v), func(p *mesosv1.OperatorResponse_GetAgents) *state { return &state{GetAgents: p} }),
		} {
			for p := range parts {
				if !yield(p) {
					return
				}
			}
		}
	}
}

// agents are the slaves that have registered with this master, and those that it waits for.
func agents(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse_GetAgents] {
	type list = mesosv1.OperatorResponse_GetAgents
	return func(yield func(*list) bool) {
		if !yield(&list{}) {
			return
		}
		recovered, shares := &list{}, offersBySlave(v)
		for s := range v.Slaves() {
			switch s.State {
			case mastercore.SlaveRecovering:
				recovered.RecoveredAgents = append(recovered.RecoveredAgents, mesosv1.AgentOf(&s.Slave))
			case mastercore.SlaveConnected, mastercore.SlaveDisconnected:
				a := shownAgent(&s)
				a.AllocatedResources, a.OfferedResources = shares.on(s.ID)
				if !yield(&list{Agents: []*mesosv1.OperatorResponse_GetAgents_Agent{a}}) {
					return
				}
			}
		}
		yield(recovered)
	}
}

func shownAgent(s *mastercore.Slave) *mesosv1.OperatorResponse_GetAgents_Agent {
	return &mesosv1.OperatorResponse_GetAgents_Agent{AgentInfo: mesosv1.AgentOf(&s.Slave), Active: new(s.Active && s.State == mastercore.SlaveConnected),
		Deactivated: new(!s.Active), Version: &s.Version, Pid: new(mesosjson.PID("slave(1)", s.Address)), TotalResources: mesosv1.ResourcesOf(s.Resources, ""),
		AllocatedResources: mesosv1.ResourcesOf(s.Used, ""), OfferedResources: mesosv1.ResourcesOf(s.Offered, ""),
		Capabilities: mesosv1.AgentCapabilities, DrainInfo: mesosv1.DrainOf(s.Drain, s.Drained),
		RegisteredTime: mesosv1.TimeOf(s.FirstRegistered), ReregisteredTime: mesosv1.TimeOf(s.LastRegistered)}
}

// slaveShares tells to which roles the resources of a slave are allocated.
type slaveShares struct {
	view   *mastercore.View
	offers map[offer.SlaveID][]offer.Offer
}

func offersBySlave(v *mastercore.View) slaveShares {
	out := slaveShares{v, map[offer.SlaveID][]offer.Offer{}}
	for o := range v.Offers() {
		out.offers[o.SlaveID] = append(out.offers[o.SlaveID], o)
	}
	return out
}

func (s slaveShares) on(id offer.SlaveID) (used, offered []*mesosv1.Resource) {
	for _, a := range s.view.UsedByRole(id) {
		used = append(used, mesosv1.ResourcesOf(a.Resources, a.Role)...)
	}
	for _, o := range s.offers[id] {
		offered = append(offered, mesosv1.ResourcesOf(o.Resources, o.Role)...)
	}
	return used, offered
}

// frameworks are those that the master knows, and some that have ended.
func frameworks(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse_GetFrameworks] {
	type list = mesosv1.OperatorResponse_GetFrameworks
	return func(yield func(*list) bool) {
		if !yield(&list{}) {
			return
		}
		held, completed := allotted(v), &list{}
		for f := range v.Frameworks() {
			if f.Completed {
				completed.CompletedFrameworks = append(completed.CompletedFrameworks, shownFramework(&f, nil))
			} else if !yield(&list{Frameworks: []*mesosv1.OperatorResponse_GetFrameworks_Framework{shownFramework(&f, held)}}) {
				return
			}
		}
		yield(completed)
	}
}

func shownFramework(f *mastercore.Framework, held *allotments) *mesosv1.OperatorResponse_GetFrameworks_Framework {
	out := &mesosv1.OperatorResponse_GetFrameworks_Framework{FrameworkInfo: mesosv1.FrameworkOf(&f.Framework), Active: new(f.Connected && !f.Completed),
		Connected: &f.Connected, Recovered: new(recovered(f)), OfferConstraints: mesosv1.ConstraintsOf(f.Constraints),
		ReregisteredTime: mesosv1.TimeOf(cmp.Or(f.LastRegistered, f.FirstRegistered)), // as in Mesos, also for a first subscription
		RegisteredTime:   mesosv1.TimeOf(f.FirstRegistered), UnregisteredTime: mesosv1.TimeOf(f.Removed)}
	if held != nil {
		out.Offers, out.InverseOffers = held.offers[f.ID], held.inverse[f.ID]
		for _, role := range f.Roles {
			out.AllocatedResources = append(out.AllocatedResources, mesosv1.ResourcesOf(held.used[share{f.ID, role}], role)...)
			out.OfferedResources = append(out.OfferedResources, mesosv1.ResourcesOf(held.offered[share{f.ID, role}], role)...)
		}
	}
	return out
}

// A share is what a framework has in one of its roles.
type share struct {
	framework offer.FrameworkID
	role      string
}

// allotments say who has what.
type allotments struct {
	used, offered map[share]resource.Resources
	offers        map[offer.FrameworkID][]*mesosv1.Offer
	inverse       map[offer.FrameworkID][]*mesosv1.InverseOffer
}

func allotted(v *mastercore.View) *allotments {
	h := &allotments{map[share]resource.Resources{}, map[share]resource.Resources{}, map[offer.FrameworkID][]*mesosv1.Offer{},
		map[offer.FrameworkID][]*mesosv1.InverseOffer{}}
	for s, a := range v.InverseOffers() {
		if a.Offer != "" {
			h.inverse[a.Framework] = append(h.inverse[a.Framework], mesosv1.InverseOfferOf(a.Framework,
				message.InverseOffer{ID: a.Offer, Slave: s.ID, Address: s.Address, Unavailability: s.Maintenance.Unavailability}))
		}
	}
	for s := range v.Slaves() {
		for _, e := range s.Executors {
			k := share{e.Framework, e.Role}
			h.used[k] = h.used[k].Add(e.Resources)
		}
	}
	for t := range v.Tasks() {
		if !t.Latest.Terminal() && t.State != offer.Unreachable {
			k := share{t.Framework, t.Role}
			h.used[k] = h.used[k].Add(t.Resources)
		}
	}
	for o := range v.Offers() {
		k := share{o.FrameworkID, o.Role}
		h.offered[k] = h.offered[k].Add(o.Resources)
		h.offers[o.FrameworkID] = append(h.offers[o.FrameworkID], mesosv1.OfferOf(&o))
	}
	return h
}

// executors are those that frameworks have brought, and those of groups.
func executors(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse_GetExecutors] {
	type list = mesosv1.OperatorResponse_GetExecutors
	return func(yield func(*list) bool) {
		if !yield(&list{}) {
			return
		}
		for s := range v.Slaves() {
			for _, e := range s.Executors {
				info := &mesosv1.ExecutorInfo{ExecutorId: &mesosv1.ExecutorID{Value: new(string(e.ID))}, FrameworkId: &mesosv1.FrameworkID{Value: new(string(e.Framework))},
					Resources: mesosv1.ResourcesOf(e.Resources, e.Role)}
				if !yield(&list{Executors: []*mesosv1.OperatorResponse_GetExecutors_Executor{{ExecutorInfo: info, AgentId: &mesosv1.AgentID{Value: new(string(s.ID))}}}}) {
					return
				}
			}
		}
	}
}

// tasks are the live ones, then those on slaves that are unreachable, then those that have ended and are remembered.
func tasks(v *mastercore.View) iter.Seq[*mesosv1.OperatorResponse_GetTasks] {
	type list = mesosv1.OperatorResponse_GetTasks
	return func(yield func(*list) bool) {
		if !yield(&list{}) {
			return
		}
		away := false
		for t := range v.Tasks() {
			if t.State == offer.Unreachable {
				away = true
			} else if !yield(&list{Tasks: []*mesosv1.Task{shownTask(&t)}}) {
				return
			}
		}
		if away {
			for t := range v.Tasks() {
				if t.State == offer.Unreachable && !yield(&list{UnreachableTasks: []*mesosv1.Task{shownTask(&t)}}) {
					return
				}
			}
		}
		for f := range v.Frameworks() {
			for t := range v.EndedTasksOf(f.ID) {
				if !yield(&list{CompletedTasks: []*mesosv1.Task{shownTask(&t)}}) {
					return
				}
			}
		}
	}
}

// shownTask shows a task: its state is what its slave knows, and the status what its framework was told last.
func shownTask(t *mastercore.Task) *mesosv1.Task {
	out := &mesosv1.Task{Name: &t.Name, TaskId: &mesosv1.TaskID{Value: new(string(t.ID))}, FrameworkId: &mesosv1.FrameworkID{Value: new(string(t.Framework))},
		AgentId: &mesosv1.AgentID{Value: new(string(t.Slave))}, State: mesosv1.TaskState(t.Latest).Enum(), Resources: mesosv1.ResourcesOf(t.Resources, t.Role),
		Labels: mesosv1.LabelsOf(t.Labels), Discovery: mesosv1.DiscoveryOf(t.Discovery)}
	if t.Executor != "" {
		out.ExecutorId = &mesosv1.ExecutorID{Value: new(string(t.Executor))}
	}
	if !t.Status.Time.IsZero() { // somebody has said something
		out.Statuses = []*mesosv1.TaskStatus{mesosv1.StatusOf(&t.Status)}
		out.Statuses[0].SetAddress(t.Address)
		out.StatusUpdateState = mesosv1.TaskState(t.State).Enum()
		if !t.Status.UUID.IsZero() {
			out.StatusUpdateUuid = t.Status.UUID[:]
		}
	}
	return out
}

// rolesWith lists those of frameworks, and those with work, a weight or a quota, by name.
func rolesWith(v *mastercore.View, held *allotments) []*mesosv1.Role {
	all := map[string]*mesosv1.Role{}
	of := func(name string) *mesosv1.Role {
		if all[name] == nil {
			all[name] = &mesosv1.Role{Name: &name, Weight: new(1.0)}
		}
		return all[name]
	}
	for r := range v.Roles() {
		of(r.Role).Weight = new(r.Weight.Float())
	}
	has := map[string]resource.Resources{}
	for _, shares := range []map[share]resource.Resources{held.used, held.offered} {
		for k, rs := range shares {
			has[k.role] = has[k.role].Add(rs)
		}
	}
	for role, rs := range has {
		of(role).Resources = mesosv1.ResourcesOf(rs, role)
	}
	for _, demand := range v.Queue() {
		of(demand.Role)
	}
	for f := range v.Frameworks() {
		// The batch launcher stays in the role of every job that it has had, even a removed tenant's.
		for _, role := range f.Roles {
			if !f.Completed && (f.Name != frameworknames.Batch || role == resource.AnyRole) {
				of(role)
			}
		}
	}
	for f := range v.Frameworks() {
		for _, role := range f.Roles {
			if r := all[role]; r != nil && !f.Completed {
				r.Frameworks = append(r.Frameworks, &mesosv1.FrameworkID{Value: new(string(f.ID))})
			}
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b *mesosv1.Role) int { return cmp.Compare(a.GetName(), b.GetName()) })
}
