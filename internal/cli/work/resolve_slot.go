package work

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// findInSlot returns the attempt with this ID if it has shared a slot, and otherwise nil. Only its launcher
// knows such an attempt. Failures are ignored, because the name is more likely to be another thing's.
func (r *resolver) findInSlot(id string) *subject {
	ctx, cancel := silence.Limit(r.cmd.Context(), lookupTimeout)
	defer cancel()
	names := []string{r.launcher}
	if r.launcher == "" {
		names, _ = jobclient.Launchers(ctx, r.master)
	}

	var found []*subject
	for _, name := range names {
		jobs, err := findLauncher(ctx, r.restSession, name)
		if err != nil {
			continue
		}
		for _, job := range slices.Compact([]string{id, string(withoutAttempt(offer.TaskID(id)))}) {
			if s := r.attemptInSlot(ctx, jobs, job, id); s != nil {
				found = append(found, s)
			}
		}
	}
	if len(found) != 1 { // the error for an unknown name says how to choose a launcher
		return nil
	}
	return found[0]
}

func (r *resolver) attemptInSlot(ctx context.Context, jobs *jobclient.Client, jobID, id string) *subject {
	j, err := jobs.Get(ctx, jobID)
	i := slices.IndexFunc(j.History, func(a job.Attempt) bool { return a.Task == id && a.Slot != "" })
	framework := offer.FrameworkID(j.Framework)
	if err != nil || i < 0 || r.within != "" && r.within != framework {
		return nil
	}

	a := &j.History[i]
	tasks, _ := r.findAttempt(ctx, jobclient.Task{ID: offer.TaskID(id), Framework: framework, Slot: offer.TaskID(a.Slot)})
	if len(tasks) == 0 {
		return nil
	}
	return &subject{kind: kindTask, id: id, match: byID, ended: !a.Ended.IsZero(), tasks: tasks, batch: j, launcher: jobs, inSlot: a}
}

// task returns the task of a subject of that kind. For a call in a slot, it is as a task of its own would
// be: the slot's state, labels and usage are not the call's.
func (s *subject) task() client.Task {
	t, a := s.tasks[0], s.inSlot
	if a == nil {
		return t
	}
	call := client.Task{ID: t.ID, Slot: t.Slot, Name: s.batch.Name, Function: s.batch.Function, Message: a.Error,
		Started: a.Started, Ended: a.Ended, Updated: cmp.Or(a.Ended, a.Started),
		Framework: t.Framework, Executor: t.Executor, Slave: t.Slave, Role: t.Role, Resources: t.Resources}
	if call.State.UnmarshalText([]byte(a.State)) != nil { // that is how a suspended or postponed attempt ends
		call.State, call.Message = offer.Killed, cmp.Or(a.Error, a.State)
	}
	for _, key := range slices.Sorted(maps.Keys(s.batch.Labels)) {
		call.Labels = append(call.Labels, client.Label{Key: key, Value: s.batch.Labels[key]})
	}
	return call
}
