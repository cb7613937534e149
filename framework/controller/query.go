package controller

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/offer"
)

// A Filter selects the objects that match all of its fields. The zero value selects all.
type Filter struct {
	// Labels are those that an object must have, among others.
	Labels map[string]string
	// Prefix is how its name must begin, and Owner its principal.
	Prefix, Owner string
}

func (f Filter) matches(o *kindapi.Object) bool {
	for key, wanted := range f.Labels {
		if value, has := o.Labels[key]; !has || value != wanted {
			return false
		}
	}
	return strings.HasPrefix(o.Name, f.Prefix) && (f.Owner == "" || f.Owner == o.Owner)
}

// set reads a parameter of the REST API, and reports whether it is one of a filter.
func (f *Filter) set(parameter string, values []string) (bool, error) {
	switch parameter {
	case "prefix":
		f.Prefix = strings.ToLower(values[0])
	case "owner":
		f.Owner = values[0]
	case "label":
		if f.Labels == nil {
			f.Labels = map[string]string{}
		}
		for _, pair := range values {
			key, value, found := strings.Cut(pair, "=")
			if _, twice := f.Labels[key]; !found || twice {
				return true, badRequest("label %.80q: is not valid (allowed: KEY=VALUE, once for each key)", pair)
			}
			f.Labels[key] = value
		}
	default:
		return false, nil
	}
	return true, nil
}

// A TaskSummary is a task of an object, or a member of one of its groups, as a client sees it. Fields
// without a comment are as in [Task].
type TaskSummary struct {
	Key, Revision string
	// ID is that of its present or last attempt, by which the masters' client finds its output.
	ID offer.TaskID
	// State is "waiting", or the name of an offer.State such as "TASK_RUNNING".
	State string
	// Slave, Hostname and Ports are zero while it waits.
	Slave    offer.SlaveID
	Hostname string
	Ports    []uint64

	Ready, Draining, Stopping, Ended bool
	Failures                         int
	// Why says why it waits, or how its last attempt ended.
	Why string
}

func (c *leaderClient) tasks(ctx context.Context, name string) (tasks []TaskSummary, _ error) {
	for from := new(int64); from != nil; {
		reply, err := c.call(ctx, controllercore.Request{Verb: controllercore.Get, Name: name, TasksFrom: from})
		if err != nil {
			return nil, err
		}
		page := reply.Object.Tasks
		if len(page) < reply.Object.TaskCount { // the leader knows no pages, or its answer was too large to relay
			return nil, offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf(
				"controller: object %q: the leading instance has listed only %d of %d tasks", name, len(page), reply.Object.TaskCount))
		}

		// A key that was started again since an earlier page comes again.
		keys := map[string]bool{}
		for _, t := range page {
			keys[t.Key] = true
		}
		tasks = slices.DeleteFunc(tasks, func(t TaskSummary) bool { return keys[t.Key] })

		for _, t := range page {
			t.Ports = slices.Clone(t.Ports)
			tasks = append(tasks, TaskSummary(t))
		}
		from = reply.NextTasks
	}
	return tasks, nil
}
