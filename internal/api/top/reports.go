package top

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// tooLarge reports whether a query about all tasks could exceed the limits.
func (c Cluster) tooLarge() bool {
	if len(c.Links) > maxSlaves {
		return true
	}
	tasks := 0
	c.View.ScanSlaves(func(s *mastercore.SlaveBrief, _ []mastercore.Executor) { tasks += s.Tasks })
	return tasks > maxTasks
}

// addReports adds the totals that the slaves have last reported.
func (c Cluster) addReports(out *table) {
	now := time.Now()
	c.View.ScanSlaves(func(s *mastercore.SlaveBrief, executors []mastercore.Executor) {
		out.addSlave(s)
		if s.Tasks+len(executors) == 0 {
			return
		}
		var report message.UseReport
		if link := c.Links[s.ID]; link != nil {
			report = link.latest(now)
		} else {
			report.Error = c.whyUnlinked(s)
		}
		if report.Error != "" {
			out.addMissing(s, report.Error)
		}
		subject := Subject{Slave: s.ID, Hostname: s.Hostname}
		unmeasured := uint64(s.Tasks)
		for _, role := range report.Roles {
			subject.Role = role.Name
			out.add(subject, message.ContainerUse{Measured: true, Use: role.Use})
			unmeasured -= min(unmeasured, role.Use.Tasks)
		}
		if unmeasured > 0 {
			subject.Role = message.OtherUse
			out.add(subject, message.ContainerUse{Use: message.Use{Tasks: unmeasured}})
		}
	})
}

// Problems lists each service that a slave reports as throttled, up to offer.MaxProblems for each
// framework.
func (c Cluster) Problems() []mastercore.Problem {
	now := time.Now()
	reported := map[offer.SlaveID][]message.ThrottledTask{}
	for id, link := range c.Links {
		if link == nil {
			continue
		}
		if tasks := link.latest(now).Throttled; len(tasks) > 0 {
			reported[id] = tasks
		}
	}
	var problems []mastercore.Problem
	listed := map[offer.FrameworkID][]string{}
	for _, slave := range slices.Sorted(maps.Keys(reported)) {
		for _, t := range reported[slave] {
			f, known := c.View.Framework(t.Framework)
			if !known || len(listed[f.ID]) == offer.MaxProblems {
				continue
			}
			app := appOf(&f.Framework, t.Task, t.Name)
			if !slices.Contains(listed[f.ID], app) && c.runs(slave, t) {
				listed[f.ID] = append(listed[f.ID], app)
				problems = append(problems, throttledProblem(f.Framework, app, t, now))
			}
		}
	}
	return problems
}

// runs reports whether a slave still has the task that it has reported.
func (c Cluster) runs(slave offer.SlaveID, reported message.ThrottledTask) bool {
	for t := range c.View.TasksOn(slave) {
		if t.Framework == reported.Framework && t.ID == reported.Task {
			return !t.Latest.Terminal()
		}
	}
	return false
}

func throttledProblem(f offer.Framework, app string, t message.ThrottledTask, now time.Time) mastercore.Problem {
	p := offer.Problem{Code: "service-throttled", Severity: offer.SeverityInfo, Kind: "service", Subject: fmt.Sprintf("%.*s", offer.MaxProblemText, app),
		Since:   now.Add(-max(t.For, 0)),
		Message: fmt.Sprintf("is slowed by its cpu limit: task %s is throttled in %d %% of its periods", t.Task, min(t.Percent, 100)),
		Advice:  "Give it more cpus, or a higher cpu limit. meros top shows what each instance uses."}
	// The kind decides which tenants see it.
	if f.ServesKind() {
		p.Kind = "object"
	} else if f.Name != marathon && frameworknames.SharesTasks(f.Name) {
		p.Kind, p.Subject = "task", string(t.Task)
	}
	return mastercore.Problem{Problem: p, Framework: &f}
}
