package console

import (
	"slices"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/core/demandid"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

// waitingJobs has the oldest waiting jobs of each launcher with a demand. The master knows only the ID
// of a demand's first job, and nothing of the similar jobs that share the demand.
type waitingJobs map[offer.FrameworkID]*launcherQueue

type launcherQueue struct {
	jobsAPI
	jobs []job.Job
	byID map[string]*job.Job
}

// waitingJobs asks only the launchers that jobsAPI would ask unbidden. One that does not answer leaves
// its demands without names.
func (q *request) waitingJobs(demands []*mastercore.QueuedDemand) waitingJobs {
	all, considered := waitingJobs{}, map[offer.FrameworkID]bool{}
	builtIn, _ := q.snap.view.Service(jobclient.BuiltIn)
	for _, d := range demands {
		if considered[d.Framework] {
			continue
		}
		considered[d.Framework] = true
		f, _ := q.snap.view.Framework(d.Framework)
		if isTrusted := d.Framework == builtIn.ID || servesJobs(&f) && q.servedByMaster(&f); !isTrusted {
			continue
		}

		l := &launcherQueue{byID: map[string]*job.Job{}}
		l.connect(q, &f)
		query := job.Query{Filter: job.Filter{States: []job.State{job.Waiting}}, Limit: job.MaxLimit, OldestFirst: true}
		page, _ := l.client.List(q.Context(), query)
		l.jobs = slices.DeleteFunc(page.Jobs, func(j job.Job) bool { return !q.seesJob(j.Name) })
		for i := range l.jobs {
			l.byID[l.jobs[i].ID] = &l.jobs[i]
		}
		all[d.Framework] = l
	}
	return all
}

// first returns the name and the page of the job after which a demand is named. If that job no longer
// waits, the page lists those that do. Both are empty for a demand of any other framework.
func (w waitingJobs) first(d *mastercore.QueuedDemand) (name, page string) {
	l := w[d.Framework]
	if l == nil {
		return "", ""
	}
	if j := l.byID[string(demandid.Task(d.ID))]; j != nil {
		return j.Name, l.jobLink(j.ID)
	}
	return "", l.waitingLink("")
}

func (l *launcherQueue) waitingLink(search string) string {
	return link("batch", "framework", l.ID, "state", job.Waiting, "nested", "true", "q", search)
}

// foundJobs are the waiting jobs of one launcher that a search of the queue matches.
type foundJobs struct {
	Launcher, Link string
	Rows           []batchRow
}

// find leaves out a launcher without a match, unless it may have more waiting jobs than were read.
func (w waitingJobs) find(q *request) (found []foundJobs) {
	words := q.search()
	for f := range q.snap.view.Frameworks() { // in a fixed order
		l := w[f.ID]
		if l == nil || len(words) == 0 {
			continue
		}
		own := foundJobs{Launcher: l.Launcher, Link: l.waitingLink(q.param("q"))}
		for _, j := range l.jobs {
			if len(own.Rows) < pageSize && words.matches(j.ID, j.Name) {
				own.Rows = append(own.Rows, l.row(j))
			}
		}
		if len(own.Rows) > 0 || len(l.jobs) == job.MaxLimit {
			found = append(found, own)
		}
	}
	return found
}
