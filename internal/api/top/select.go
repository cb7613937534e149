package top

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// Limits of one query. That for a slave keeps a message well below the size of a frame.
const (
	maxSlaves        = 1000
	maxTasks         = 20_000
	maxTasksPerSlave = 4000
)

// A target is a slave with what is selected on it.
type target struct {
	mastercore.SlaveBrief
	link      *Link // nil if it cannot be asked
	executors []mastercore.Executor
	tasks     []selectedTask
	microCPUs uint64 // as last reported

	uses    []message.ContainerUse // of the executors, and then of the tasks
	failure string                 // why uses is empty
}

type selectedTask struct {
	framework *offer.Framework
	id        offer.TaskID
	ref       uint32 // for View.TaskAt
}

func (t *target) size() int { return len(t.executors) + len(t.tasks) }

// selectTasks finds the live tasks and executors that pass a filter and that the caller may see.
// Idle slaves are targets too, unless the filter names work.
func (c Cluster) selectTasks(ctx context.Context, filter Filter) []*target {
	frameworks := map[offer.FrameworkID]*offer.Framework{}
	seesWhole := map[offer.FrameworkID]bool{}
	tasks := map[offer.SlaveID][]selectedTask{}
	hasName := filter.nameMatcher()
	c.View.ScanTasks(func(f *offer.Framework) bool {
		if filter.Framework != "" && f.ID != filter.Framework {
			return false
		}
		frameworks[f.ID] = f
		seesWhole[f.ID] = access.Can(ctx, access.ViewFramework, visibility.OfFramework(*f))
		return seesWhole[f.ID] || visibility.RunsForOthers(f)
	}, func(t *mastercore.TaskBrief) bool {
		if t.State.Terminal() || !filter.hasSlave(t.Slave) || !filter.hasRole(t.Role) {
			return true
		}
		f := frameworks[t.Framework]
		if !hasName(f, t.ID, t.Name) {
			return true
		}
		if seesWhole[f.ID] || access.Can(ctx, access.ViewFramework, visibility.OfTask(*f, t.ID)) {
			tasks[t.Slave] = append(tasks[t.Slave], selectedTask{f, t.ID, t.Ref})
		}
		return true
	})
	var targets []*target
	listsIdle := filter == Filter{Slave: filter.Slave}
	c.View.ScanSlaves(func(s *mastercore.SlaveBrief, all []mastercore.Executor) {
		if !filter.hasSlave(s.ID) {
			return
		}
		var executors []mastercore.Executor
		for _, e := range all {
			if seesWhole[e.Framework] && filter.hasRole(e.Role) && hasName(frameworks[e.Framework], offer.TaskID(e.ID), "") {
				executors = append(executors, e)
			}
		}
		if listsIdle || len(executors)+len(tasks[s.ID]) > 0 {
			targets = append(targets, &target{SlaveBrief: *s, link: c.Links[s.ID], executors: executors, tasks: tasks[s.ID]})
		}
	})
	return targets
}

func (f *Filter) hasSlave(id offer.SlaveID) bool { return f.Slave == "" || id == f.Slave }

func (f *Filter) hasRole(role string) bool {
	return f.Role == "" || role == f.Role || resource.IsDescendant(role, f.Role)
}

// nameMatcher returns the test of App, Name and Job.
func (f *Filter) nameMatcher() func(of *offer.Framework, id offer.TaskID, name string) bool {
	path := strings.ToLower(strings.Trim(cmp.Or(f.App, f.Name), "/"))
	inTaskID := strings.ReplaceAll(path, "/", "_")
	absolute := strings.HasPrefix(f.Name, "/")
	return func(of *offer.Framework, id offer.TaskID, name string) bool {
		switch {
		case !f.Job.has(id):
			return false
		case path == "":
			return true
		case f.App == "" && (string(id) == f.Name || strings.EqualFold(name, f.Name)):
			return true
		case of.Name == marathon && !strings.Contains(string(id), inTaskID): // spares most tasks appOf
			return false
		case f.App != "":
			return appOf(of, id, name) == f.App
		}
		app := strings.ToLower(strings.TrimPrefix(appOf(of, id, name), "/"))
		isShortName := !absolute && strings.HasSuffix(app, "/"+path)
		return app == path || strings.HasPrefix(app, path+"/") || isShortName
	}
}

func sortBusiestFirst(targets []*target) {
	now := time.Now()
	for _, t := range targets {
		if t.link != nil {
			for _, role := range t.link.latest(now).Roles {
				t.microCPUs += role.Use.MicroCPUs
			}
		}
	}
	slices.SortStableFunc(targets, func(a, b *target) int { return cmp.Compare(b.microCPUs, a.microCPUs) })
}

// trim applies the limits of a query, and counts the tasks that it leaves out.
func trim(targets []*target) (kept []*target, omitted int) {
	slavesLeft, tasksLeft := maxSlaves, maxTasks
	for _, t := range targets {
		if t.size() == 0 {
			kept = append(kept, t)
			continue
		}
		omitted += len(t.tasks)
		if slavesLeft == 0 || tasksLeft == 0 {
			continue
		}
		room := min(tasksLeft, maxTasksPerSlave)
		t.tasks = t.tasks[:min(len(t.tasks), room)]
		t.executors = t.executors[:min(len(t.executors), maxTasksPerSlave)]
		omitted -= len(t.tasks)
		tasksLeft -= len(t.tasks)
		slavesLeft--
		kept = append(kept, t)
	}
	return kept, omitted
}
