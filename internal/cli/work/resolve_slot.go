package work

import (
	"context"
	"slices"

	jobapi "github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/silence"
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

func (r *resolver) attemptInSlot(ctx context.Context, jobs *jobclient.Client, job, id string) *subject {
	j, err := jobs.Get(ctx, job)
	i := slices.IndexFunc(j.History, func(a jobapi.Attempt) bool { return a.Task == id && a.Slot != "" })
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
