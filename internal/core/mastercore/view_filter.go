package mastercore

import (
	"iter"
	"slices"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// Filtered returns the view without the frameworks that visible refuses, and without their tasks,
// executors, offers, demands and operations. Totals of slaves, roles and the cluster stay whole.
// visible is called once for each framework, before Filtered returns.
func (v *viewData) Filtered(visible func(offer.Framework) bool) *View {
	out := *v
	out.hidden = make(map[uint32]bool)
	for n, f := range v.frameworks.all() {
		if f.state != frameworkAbsent && (v.hidden[n] || !visible(f.info)) {
			out.hidden[n] = true
		}
	}
	return &View{&out}
}

// Sharing returns a view whose services and queue include those tasks of hidden frameworks that shared accepts.
func (v *viewData) Sharing(shared func(*offer.Framework, offer.TaskID) bool) *View {
	out := *v
	out.shared = shared
	return &View{&out}
}

// Redacted returns a view in which the resources of slaves have passed through redact.
func (v *viewData) Redacted(redact func(resource.Resources) resource.Resources) *View {
	out := *v
	out.redact = redact
	return &View{&out}
}

// A MessageEditor returns the part of a task's status message that a caller may see.
type MessageEditor func(f *offer.Framework, task offer.TaskID, message string) string

// EditingMessages returns a view in which the status messages of tasks have passed through edit.
func (v *viewData) EditingMessages(edit MessageEditor) *View {
	out := *v
	out.editMessage = edit
	return &View{&out}
}

func (v *viewData) redacted(r resource.Resources) resource.Resources {
	if v.redact == nil {
		return r
	}
	return v.redact(r)
}

// HiddenFrameworks returns the frameworks that Filtered has left out.
func (v *viewData) HiddenFrameworks() iter.Seq[Framework] {
	return func(yield func(Framework) bool) {
		if v.hidden == nil {
			return
		}
		for n, f := range v.frameworks.all() {
			if v.hidden[n] && !yield(v.framework(f)) {
				return
			}
		}
	}
}

// ServesNames reports whether a slave has had service discovery on under this leader.
func (v *viewData) ServesNames() bool { return v.counts.follows > 0 }

// ServiceNamesOf returns the service name of each live task of some frameworks that has one.
func (v *viewData) ServiceNamesOf(of func(*offer.Framework) bool) iter.Seq[string] {
	return func(yield func(string) bool) {
		for l := range listings(v.services, "") {
			if of(&v.frameworks.get(l.framework).info) && !yield(l.name) {
				return
			}
		}
	}
}

// HiddenTasks returns those tasks of the hidden frameworks that pass both tests, with the ended
// ones or without.
func (v *viewData) HiddenTasks(ended bool, of func(*offer.Framework) bool, keep func(*offer.Framework, offer.TaskID) bool) iter.Seq[Task] {
	return func(yield func(Task) bool) {
		if v.hidden == nil {
			return
		}
		for n, f := range v.frameworks.all() {
			if !v.hidden[n] || !of(&f.info) {
				continue
			}
			kept := func(t Task) bool { return !keep(&f.info, t.ID) || yield(t) }
			if !v.walk(f.tasks.head, kept) || ended && !v.walk(f.ended.head, kept) {
				return
			}
		}
	}
}

// Service returns the framework with a web address that has exactly a name. Of several, it prefers
// one that is connected, then one with StandBy, whose name is unique, then the oldest.
func (v *viewData) Service(name string) (best Framework, found bool) {
	rank := func(f *Framework) (n int) {
		if f.Connected {
			n = 2
		}
		if f.Capabilities.Has(offer.StandBy) {
			n++
		}
		return n
	}
	for f := range v.Frameworks() {
		if f.Name == name && !f.Completed && f.WebURL != "" && (!found || rank(&f) > rank(&best)) {
			best, found = f, true
		}
	}
	return best, found
}

// Shows reports whether the view has a framework.
func (v *viewData) Shows(id offer.FrameworkID) bool { return v.find(id) != nil }

// showsWork reports whether the view has a task's framework, or shares the task.
func (v *viewData) showsWork(id offer.FrameworkID, task offer.TaskID) bool {
	n, _ := registry.FrameworkNumber(id)
	if !v.hidden[uint32(n)] {
		return v.Shows(id)
	}
	return v.shared != nil && v.shared(&v.frameworks.get(uint32(n)).info, task)
}

// UsedByRole returns what is in use on a slave. Only Role and Resources of each entry are set.
func (v *viewData) UsedByRole(id offer.SlaveID) (out []allocator.Allotment) {
	s := v.findSlave(id)
	if s == nil {
		return nil
	}
	v.eachUse(s, func(_ uint32, role string, r resource.Resources) {
		i := slices.IndexFunc(out, func(a allocator.Allotment) bool { return a.Role == role })
		if i < 0 {
			i, out = len(out), append(out, allocator.Allotment{Role: role})
		}
		out[i].Resources = out[i].Resources.Add(v.redacted(r))
	})
	return out
}

// Uses calls yield with everything that frameworks use, in pieces. It is cheaper than Tasks.
func (v *viewData) Uses(yield func(offer.FrameworkID, resource.Resources)) {
	for _, s := range v.slaves.all() {
		v.eachUse(s, func(framework uint32, _ string, r resource.Resources) {
			if framework != 0 && !v.hidden[framework] {
				yield(v.frameworks.get(framework).info.ID, r)
			}
		})
	}
}

// InverseOffers returns the latest inverse offer to each framework for each slave.
func (v *viewData) InverseOffers() iter.Seq2[Slave, Asked] {
	return func(yield func(Slave, Asked) bool) {
		if len(v.schedule.Windows) == 0 {
			return
		}
		for _, s := range v.slaves.all() {
			if s.maintenance == nil {
				continue
			}
			for _, a := range s.maintenance.Asked {
				if f := v.find(a.Framework); f != nil && f.state == frameworkLive && !yield(v.slave(s), a) {
					return
				}
			}
		}
	}
}
