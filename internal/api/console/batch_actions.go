package console

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/api/launcherapi"
	"github.com/meros-project/meros/offer/access"
)

// isJobID refuses what a server would read as a step in a path.
func isJobID(id string) bool { return strings.Trim(id, "./") != "" }

// batchJob returns the job that the parameter id names, and checks an action on it.
func (q *request) batchJob(action access.Action) (a jobsAPI, j job.Job, err error) {
	id := q.query.Get("id")
	if !isJobID(id) {
		return a, j, failf(http.StatusBadRequest, "The parameter id is %.40q (allowed: the ID of a job).", id)
	}
	if a, err = q.chosenJobsAPI(); err != nil {
		return a, j, err
	}
	j, err = a.client.Get(q.Context(), id)
	if err != nil && !slices.Contains([]int{http.StatusNotFound, http.StatusGone}, failureOf(err).Status) {
		return a, j, err
	}
	if err != nil || !q.seesJob(j.Name) { // a denial would tell its name
		return a, j, failf(http.StatusNotFound, "%s has no job %.80q that you may see. Jobs are forgotten some time after they end.", a.name, id)
	}
	return a, j, q.check(action, access.Object{Name: j.Name})
}

func retryJob(q *request) (string, error) {
	a, j, err := q.batchJob(access.WriteJob)
	if err != nil {
		return "", err
	}
	done := "Job " + clip(80, j.ID) + " is queued to run."
	if len(j.KeptSteps) > 0 {
		done += " The failed steps that it has handled do not run again: " + clip(200, strings.Join(j.KeptSteps, ", ")) + "."
	}
	return done, a.client.Retry(q.Context(), j.ID)
}

func cancelJob(q *request) (string, error) {
	a, j, err := q.batchJob(access.WriteJob)
	if err != nil {
		return "", err
	}
	if err := a.client.Cancel(q.Context(), j.ID); err != nil {
		return "", err
	}

	// Cancel does nothing to a job that has ended, which it may have done just now.
	if after, err := a.client.Get(q.Context(), j.ID); err == nil {
		j = after
	}
	if j.State == job.Succeeded || j.State == job.Failed {
		return "", failf(http.StatusConflict, "Job %s has already %s, so it was not cancelled.", clip(80, j.ID), j.State)
	}
	return "Job " + clip(80, j.ID) + " is being cancelled.", nil
}

func retryJobs(q *request) (string, error) {
	return q.changeJobs("Retried", (*jobclient.Client).RetryAll)
}

func cancelJobs(q *request) (string, error) {
	return q.changeJobs("Cancelled", func(c *jobclient.Client, ctx context.Context, f job.Filter) (launcherapi.BulkResult, error) {
		n, err := c.CancelAll(ctx, f)
		return launcherapi.BulkResult{Count: n}, err
	})
}

type bulkChange func(*jobclient.Client, context.Context, job.Filter) (launcherapi.BulkResult, error)

// changeJobs changes those jobs of the selection that the reader may change. It sends one request,
// because the launcher orders the changes so that none starts or fails a dependent job.
func (q *request) changeJobs(verb string, change bulkChange) (string, error) {
	s, err := q.selection()
	if err != nil {
		return "", err
	}
	a, err := q.chosenJobsAPI()
	if err != nil {
		return "", err
	}
	if err := s.count(a); err != nil {
		return "", err
	}
	own, err := q.changeableNames(s)
	if err != nil {
		return "", err
	}
	if len(own) == 0 { // a filter without names would select all
		return verb + " 0 jobs.", nil
	}
	if !s.fitsOneRequest(q) {
		return "", failf(http.StatusBadRequest, "The jobs have more names than a launcher takes at once (allowed: %s of names). "+
			"Nothing was changed. Narrow the search.", size(maxNameBytes))
	}

	f := s.filter
	if s.State != "" {
		f.States = []job.State{s.State}
	}
	if s.needsNames(q) {
		f.Names = own
	}
	done, err := change(a.client, q.Context(), f)
	if err != nil {
		why := failureOf(err)
		return "", failf(why.Status, "%s Some jobs may have been changed; repeat the action for the rest.", why.Message)
	}

	result := fmt.Sprintf("%s %s.", verb, plural(done.Count, "job"))
	if done.Refused > 0 { // as a failure it stays in the dialog, where a message would fade
		return "", failf(http.StatusConflict, "%s %s could not be retried. The first: %s.",
			result, plural(done.Refused, "job"), clip(400, done.FirstRefusal))
	}
	return result, nil
}

// needsNames reports whether a bulk action must name the jobs that it is for.
func (s *selection) needsNames(q *request) bool { return len(s.filter.Names) > 0 || !q.changesJob("") }

// fitsOneRequest reports whether a bulk action can cover all selected jobs that the reader may change.
func (s *selection) fitsOneRequest(q *request) bool {
	if !s.needsNames(q) {
		return true
	}
	own := slices.DeleteFunc(s.selected(), func(c job.Count) bool { return !q.changesJob(c.Name) })
	return !s.Cut && namesThatFit(own) == len(own)
}

// changeableNames audits and returns the selected names that the reader may change. It is an error if
// there are others only.
func (q *request) changeableNames(s *selection) (names []string, err error) {
	selected := s.selected()
	for _, c := range selected {
		if q.changesJob(c.Name) {
			names = append(names, c.Name)
		}
	}
	audited := names
	switch {
	case q.changesJob(""): // all names
		audited = []string{""}
	case len(names) == 0 && len(selected) > 0:
		audited = []string{selected[0].Name}
	}
	for _, name := range audited {
		if err := q.check(access.WriteJob, access.Object{Name: name}); err != nil {
			return nil, err
		}
	}
	return names, nil
}

// buttons returns the bulk actions that would change some of the selected jobs.
func (s *selection) buttons(q *request) (all []button) {
	if s.Cut {
		return nil
	}
	scope := "\n\n" + s.inWords()
	own := s.tally(q.changesJob)
	if s.State != "" {
		own = tally{s.State: own[s.State]}
	}
	// A search that has found only nested jobs must mean the same to the action.
	nested := ""
	if s.Nested {
		nested = "true"
	}
	retry := button{Action: s.link("retryall", "nested", nested), Verb: "Retry", Text: "They run again with their full count of retries."}
	if !s.filter.TopLevel {
		retry.Text += " The steps of workflows are skipped: retry their workflows."
	}
	switch n := own[s.State]; {
	case own[job.Failed] > 0:
		retry.Label, retry.Title = "Retry "+count(own[job.Failed])+" failed", "Retry "+plural(own[job.Failed], "failed job")+"?"
	case n > 0 && s.State == job.Cancelled:
		retry.Label, retry.Title = "Retry "+count(n)+" cancelled", "Retry "+plural(n, "cancelled job")+"?"
	case n > 0 && (s.State == job.Scheduled || s.State == job.BackingOff):
		retry.Label, retry.Title = "Run "+count(n)+" now", "Run "+plural(n, "job")+" now?"
		retry.Verb, retry.Text = "Run now", "They stop waiting for their time."
	}
	if retry.Label != "" {
		retry.Text += scope
		all = append(all, retry)
	}
	// To cancel all members of an array would only make room for its next ones.
	if n := own.open(); n > 0 && s.filter.Parent == "" {
		if s.Nested && s.State != "" { // the array itself may be in another state
			scope += " An array creates further members in their place, unless you cancel the array itself."
		}
		all = append(all, button{Label: "Cancel " + count(n) + " unfinished", Action: s.link("cancelall", "nested", nested), Danger: true,
			Verb: "Cancel " + plural(n, "job"), Title: "Cancel " + plural(n, "unfinished job") + "?",
			Text: "Their tasks are killed, and their members and children are cancelled too." + scope})
	}
	return all
}
