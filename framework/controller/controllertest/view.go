package controllertest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/base/jsonvalue"
)

// Object returns an object as the latest leader knows it. One that does not exist has only Name and
// Deleted. One of a higher version than this kind's has no Spec and no Status.
func (c *Cluster[Spec, Status]) Object(name string) controller.Object[Spec, Status] {
	in, exists := c.input(name)
	o := controller.Object[Spec, Status]{Name: name, Generation: in.Generation, Observed: in.Observed, Updated: in.Updated,
		Deleting: in.Deleting, Deleted: !exists, Error: in.Error, Volumes: in.Volumes,
		UID: in.UID, Created: in.Created, Labels: maps.Clone(in.Labels)}
	var err error
	switch {
	case !exists || in.Version > c.kind.Version:
	case in.Version < c.kind.Version && c.kind.Migrate != nil:
		o.Spec, o.Status, err = c.kind.Migrate(in.Version, slices.Clone(in.Spec), slices.Clone(in.Status))
	default:
		err = cmp.Or(jsonvalue.Unmarshal(in.Spec, &o.Spec), jsonvalue.Unmarshal(in.Status, &o.Status))
	}
	if err != nil {
		c.fail("object %q does not decode: %v", name, err)
	}
	return o
}

// Tasks returns the tasks of an object as a pass would see them now.
func (c *Cluster[Spec, Status]) Tasks(name string) (tasks []controller.Task) {
	in, _ := c.input(name)
	for _, t := range in.Tasks {
		tasks = append(tasks, controller.Task(t))
	}
	return tasks
}

func (c *harness) input(name string) (in controllercore.Input, exists bool) {
	c.leader.View(func(state *controllercore.Core) { in, exists = state.Input(name) })
	return in, exists
}

// A Process is what a machine really ran for a key, whatever the controller was told.
type Process struct {
	frameworktest.Process
	Key string
}

// Processes returns all processes that an object has had, in the order of their starts.
func (c *Cluster[Spec, Status]) Processes(name string) (all []Process) { return c.processes(name) }

func (c *harness) processes(name string) (all []Process) {
	for _, p := range c.instances[0].process.Processes() {
		if _, object, key, _ := kindapi.ParseTaskID(p.Task.ID); object == name {
			all = append(all, Process{p, key})
		}
	}
	return all
}

// Live returns those of an object's Processes that run now.
func (c *Cluster[Spec, Status]) Live(name string) []Process { return c.live(name) }

func (c *harness) live(name string) []Process {
	return slices.DeleteFunc(c.processes(name), func(p Process) bool { return !p.Ended.IsZero() })
}

// describe lists the first objects with their first tasks, for a failure.
func (c *harness) describe() string {
	const most = 20
	var names []string
	if c.leader != nil {
		c.leader.View(func(state *controllercore.Core) { names = state.Names() })
	}
	var b strings.Builder
	for _, name := range names[:min(len(names), most)] {
		in, _ := c.input(name)
		fmt.Fprintf(&b, "\n%s: spec %.500s, status %.500s %s", name, in.Spec, in.Status, in.Error)
		for _, t := range in.Tasks[:min(len(in.Tasks), most)] {
			fmt.Fprintf(&b, "\n\ttask %s, revision %q: %s on %q, ready=%t stopping=%t ended=%t %s",
				t.Key, t.Revision, t.Status.State, t.At.Hostname, t.Ready, t.Stopping, t.Ended, cmp.Or(t.Why, t.Status.Message))
		}
		live := c.live(name)
		for _, p := range live[:min(len(live), most)] {
			fmt.Fprintf(&b, "\n\tprocess %s runs on s%d", p.Task.ID, p.Slave+1)
		}
	}
	return b.String() + c.describeFailedProcesses()
}

// describeFailedProcesses lists the last ones, which the controller may have replaced long ago.
func (c *harness) describeFailedProcesses() string {
	const most = 10
	var exited, signalled []string // apart, or routine kills would crowd out the failures
	for _, p := range c.instances[0].process.Processes() {
		if p.Ended.IsZero() || p.Exit.Success() {
			continue
		}
		line := fmt.Sprintf("\nprocess %s %v on s%d, %v ago", p.Task.ID, p.Exit, p.Slave+1, c.Now().Sub(p.Ended).Round(time.Second))
		if p.Exit.Signal == 0 {
			exited = append(exited, line)
		} else {
			signalled = append(signalled, line)
		}
	}

	last := func(lines []string) string { return strings.Join(lines[max(0, len(lines)-most):], "") }
	return last(exited) + last(signalled)
}
