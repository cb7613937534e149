package mastercore

import (
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// This file reads a whole View without allocating for each task, for readers that do so every few
// seconds. Garbage from them would slow the master's loop down.

// A TaskBrief is the part of a task that a search looks at.
type TaskBrief struct {
	Ref       uint32 // for TaskAt of the same View
	ID        offer.TaskID
	Name      string
	Framework offer.FrameworkID
	Slave     offer.SlaveID
	Role      string
	State     offer.State // as the slave knows it, or Unreachable
	Time      time.Time   // of the latest status; zero if there is none
	Unhealthy bool
}

// ScanTasks calls yield for each live or remembered task of the frameworks that pass keep, roughly
// newest first. The brief is reused between calls.
func (v *viewData) ScanTasks(keep func(*offer.Framework) bool, yield func(*TaskBrief) bool) {
	kept := make([]offer.FrameworkID, v.frameworks.size())
	for n, f := range v.frameworks.all() {
		if f.state != frameworkAbsent && !v.hidden[n] && keep(&f.info) {
			kept[v.frameworks.position(n)] = f.info.ID
		}
	}
	var b TaskBrief
	for p := len(v.tasks.dir) - 1; p >= 0; p-- {
		page := v.tasks.dir[p]
		if page == nil {
			continue
		}
		for i := len(page.items) - 1; i >= 0; i-- {
			t := &page.items[i]
			owner := kept[v.frameworks.position(t.framework)]
			if !t.shown() || owner == "" {
				continue
			}
			id, name, _, _ := cutHead(t.text)
			b = TaskBrief{Ref: uint32(p*len(page.items) + i), ID: offer.TaskID(id), Name: name, Framework: owner,
				Role: v.roleName(t.role), State: t.latest, Unhealthy: t.has(taskUnhealthy)}
			b.Slave = v.slaves.get(t.slave).info.ID
			if t.time != 0 {
				b.Time = epoch.Add(time.Duration(t.time))
			}
			if !yield(&b) {
				return
			}
		}
	}
}

// ScanSlaves calls yield for each slave that is not gone. Of the brief it sets only ID, Hostname,
// State, Tasks, Total and Lending. Both arguments are reused between calls.
func (v *viewData) ScanSlaves(yield func(*SlaveBrief, []Executor)) {
	var brief SlaveBrief
	var executors []Executor
	for _, s := range v.slaves.all() {
		if s.state == slaveAbsent || s.info.ID == "" {
			continue
		}
		brief = SlaveBrief{ID: s.info.ID, Hostname: s.info.Hostname, State: s.viewState(), Tasks: s.tasks.count, Total: LoadOf(s.info.Resources),
			Lending: v.lendingOf(s)}
		if brief.State != SlaveGone {
			executors = v.appendExecutors(executors[:0], s)
			yield(&brief, executors)
		}
	}
}

// appendExecutors appends the visible executors of a slave.
func (v *viewData) appendExecutors(list []Executor, s *slave) []Executor {
	for i := range s.executors {
		if e := &s.executors[i]; !v.hidden[e.framework] {
			list = append(list, Executor{v.frameworks.get(e.framework).info.ID, e.id, e.role, e.resources})
		}
	}
	return list
}

// TaskAt returns the task that a TaskBrief of this View refers to.
func (v *viewData) TaskAt(ref uint32) Task { return v.task(v.tasks.get(ref)) }

func (v *viewData) roleName(handle uint32) string {
	if e := v.roles.get(handle); handle != 0 && e != nil {
		return e.key
	}
	return ""
}

// A Load is an amount of the four common kinds of resources.
type Load struct{ CPUs, Mem, Disk, GPUs resource.Scalar }

// LoadOf adds up the common kinds in rs.
func LoadOf(rs resource.Resources) Load { return Load{rs.CPUs(), rs.Mem(), rs.Disk(), rs.GPUs()} }

// Add adds o to l.
func (l *Load) Add(o Load) {
	*l = Load{l.CPUs + o.CPUs, l.Mem + o.Mem, l.Disk + o.Disk, l.GPUs + o.GPUs}
}

// A SlaveBrief is the state and the load of a slave.
type SlaveBrief struct {
	ID                        offer.SlaveID
	Hostname                  string
	State                     SlaveState
	Active, Draining, Drained bool
	Tasks                     int
	Total, Used               Load
	Lending                   Lending
}

// Usage says who uses the cluster. A shared volume counts once for each task that holds it.
type Usage struct {
	Slaves     []SlaveBrief // in the order of admission
	Roles      map[string]Load
	Frameworks map[offer.FrameworkID]Load
}

// Usage adds up the view in one pass over its tasks and one over its slaves. It ignores Filtered.
func (v *viewData) Usage() Usage {
	u := Usage{Slaves: make([]SlaveBrief, 0, v.counts.admitted), Roles: map[string]Load{},
		Frameworks: map[offer.FrameworkID]Load{}}
	var byHandle, byRole []Load
	bySlave, byFramework := make([]Load, v.slaves.size()), make([]Load, v.frameworks.size())
	for _, page := range v.tasks.dir {
		if page == nil {
			continue
		}
		for i := range page.items {
			t := &page.items[i]
			if !t.has(taskLive) || !t.has(taskHolds) {
				continue
			}
			load := loadAt(&byHandle, t.resources)
			if *load == (Load{}) {
				*load = LoadOf(resourcesAt(&v.resources, t.resources))
			}
			if t.has(taskBorrows) {
				load = &Load{Disk: load.Disk}
			}
			bySlave[v.slaves.position(t.slave)].Add(*load)
			byFramework[v.frameworks.position(t.framework)].Add(*load)
			loadAt(&byRole, t.role).Add(*load)
		}
	}
	addToRole := func(role string, load Load) {
		load.Add(u.Roles[role])
		u.Roles[role] = load
	}
	for n, s := range v.slaves.all() {
		if s.state == slaveAbsent || s.info.ID == "" {
			continue
		}
		b := SlaveBrief{ID: s.info.ID, Hostname: s.info.Hostname, State: s.viewState(), Active: !s.withheld(), Draining: s.drain != nil,
			Drained: s.drained, Tasks: s.tasks.count, Total: LoadOf(s.info.Resources), Used: bySlave[v.slaves.position(n)]}
		for i := range s.executors {
			e := &s.executors[i]
			load := LoadOf(e.resources)
			b.Used.Add(load)
			byFramework[v.frameworks.position(e.framework)].Add(load)
			addToRole(e.role, load)
		}
		for i := range s.orphans {
			b.Used.Add(LoadOf(s.firm(s.orphans[i].resources)))
		}
		u.Slaves = append(u.Slaves, b)
	}
	for handle, load := range byRole {
		if load != (Load{}) {
			addToRole(v.roleName(uint32(handle)), load)
		}
	}
	for n, f := range v.frameworks.all() {
		if load := byFramework[v.frameworks.position(n)]; load != (Load{}) {
			u.Frameworks[f.info.ID] = load
		}
	}
	return u
}

func loadAt(list *[]Load, i uint32) *Load {
	for int(i) >= len(*list) {
		*list = append(*list, Load{})
	}
	return &(*list)[i]
}
