package controllercore

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Template is a task, or else a group, without IDs. Equal ones are decoded once and shared.
type Template struct {
	Task  *core.Task
	Group *core.Group
}

// Tasks returns the task, or the group's members.
func (t *Template) Tasks() (all []*core.Task) {
	if t.Task != nil {
		return []*core.Task{t.Task}
	}
	for i := 0; t.Group != nil && i < len(t.Group.Tasks); i++ {
		all = append(all, &t.Group.Tasks[i])
	}
	return all
}

// Retry returns that of the task or the group, or the zero value.
func (t *Template) Retry() core.Retry {
	switch {
	case t.Task != nil && t.Task.Retry != nil:
		return *t.Task.Retry
	case t.Group != nil && t.Group.Retry != nil:
		return *t.Group.Retry
	}
	return core.Retry{}
}

func (t *Template) endless() bool {
	return slices.ContainsFunc(t.Tasks(), func(x *core.Task) bool { return x.Task.Endless })
}

func (t *Template) leased() bool {
	return slices.ContainsFunc(t.Tasks(), func(x *core.Task) bool { return x.Task.Lease > 0 })
}

// WaitsOnLoss reports whether the task awaits its data once the slave of its volumes is gone.
func (t *Template) WaitsOnLoss() bool {
	return t.Task != nil && slices.ContainsFunc(t.Task.Volumes, func(v core.Volume) bool { return !v.RestartOnLoss })
}

// volumeNumbers returns a number for each persistent volume, counted from 0.
func (t *Template) volumeNumbers() (all []int) {
	for n := range t.Task.Volumes {
		all = append(all, n)
	}
	return all
}

// SetDefaultRole gives a role to tasks that have none. Volumes cannot be reserved for "*".
func (t *Template) SetDefaultRole(role, kind string) {
	for _, x := range t.Tasks() {
		if x.Role == "" && len(x.Volumes) > 0 && role == resource.AnyRole {
			x.Role = kind
		}
		x.Role = cmp.Or(x.Role, role)
	}
}

// Checked validates a template, and returns it as a later leader would read it from the store. The
// result shares no memory with t.
func (t Template) Checked() (out Template, _ error) {
	text, err := new(sparse.Encoder).Append(nil, &t)
	if err == nil && len(text) > maxTemplateBytes {
		err = fmt.Errorf("has %d bytes as JSON (allowed: at most %d)", len(text), maxTemplateBytes)
	}
	if err != nil {
		return out, err
	}
	if err := json.Unmarshal(text, &out); err != nil {
		return out, err
	}
	for _, x := range out.Tasks() {
		switch {
		case launchercore.QueueFieldOfTask(x) != "":
			return out, fmt.Errorf("%s is set (allowed: only in a launcher with a store; order and delay tasks in Reconcile)", launchercore.QueueFieldOfTask(x))
		case x.Home != "" || x.Attempts != 0:
			return out, errors.New("field Home or Attempts is set (allowed: neither; the controller keeps them for each key)")
		case len(x.VolumeLabels) > 0:
			return out, errors.New("field VolumeLabels is set (allowed: none; the controller sets them)")
		case x.Task.Discovery != nil && x.Task.Discovery.AwaitReady:
			return out, errors.New("Task.Discovery.AwaitReady is set (allowed: false; use Task.Health)")
		}
		x.Task.ID, x.Task.Budget = "", offer.Budget{}
	}
	cfg := core.Config{Roles: []string{"any"}, JoinRoles: true, MaxGroup: maxGroup}
	sample := out.instantiate(newObject("object"), &task{key: "key", taskRecord: taskRecord{ID: "kind~object~key~serial"}})
	switch {
	case out.Task != nil:
		return out, launchercore.ValidateTask(sample.Task, cfg)
	case launchercore.QueueFieldOfGroup(out.Group) != "":
		return out, errors.New("field " + launchercore.QueueFieldOfGroup(out.Group) + " is set (allowed: only in a launcher with a store; order tasks in Reconcile)")
	}
	out.Group.ID = ""
	return out, launchercore.ValidateGroup(sample.Group, cfg)
}

// instantiate returns what the launcher gets for a task of an object.
func (t Template) instantiate(o *object, of *task) Template {
	// A digest keeps owners apart whatever their names contain, and has a fixed length.
	sum := sha256.Sum256([]byte(o.Owner.Name))
	confine := func(names ...*string) {
		for _, name := range names {
			if *name != "" {
				*name = fmt.Sprintf("%x:%s", sum[:8], *name)
			}
		}
	}
	var retry **core.Retry
	if t.Task != nil {
		t.Task = new(*t.Task)
		retry = &t.Task.Retry
	} else {
		t.Group = new(*t.Group)
		t.Group.ID, t.Group.Tasks, retry = string(of.ID), slices.Clone(t.Group.Tasks), &t.Group.Retry
		confine(&t.Group.Backoff)
	}
	endless := t.endless()
	forbidsLosses := endless && t.Retry().Losses == core.Never
	if endless {
		always := *cmp.Or(*retry, &core.Retry{})
		always.Failures, always.Losses, always.Finished = core.Forever, 0, true
		*retry = &always
	}
	for i, x := range t.Tasks() {
		x.Task.ID, x.Task.Name = t.memberID(of.ID, i), cmp.Or(x.Task.Name, o.name+"."+of.key)
		if forbidsLosses && x.Unreachable == nil { // it is restarted all the same, but not early
			x.Unreachable = &core.Unreachable{}
		}
		confine(&x.Set, &x.Backoff, &x.Lineage, &x.Task.Gang)
		x.Set = cmp.Or(x.Set, o.budget(of.Set).Name)
		if len(x.Volumes) > 0 {
			x.VolumeLabels = o.origin().Labels()
		}
		if endless {
			x.Task.Budget = o.budget(of.Set)
		}
		if x.Task.Executor != nil {
			x.Task.Executor = new(*x.Task.Executor)
			confine((*string)(&x.Task.Executor.ID))
		}
	}
	return t
}

func (t *Template) memberID(id offer.TaskID, i int) offer.TaskID {
	if t.Task != nil {
		return id
	}
	return id + offer.TaskID("~"+strconv.Itoa(i))
}
