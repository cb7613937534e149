package work

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// retryBatchJob retries a job from Get, and names the failed steps that stay as they are.
func retryBatchJob(cmd *cobra.Command, jobs *jobclient.Client, j *job.Job, withKept bool) error {
	if withKept {
		return batchDone(cmd, jobs.RetryWithKeptSteps(cmd.Context(), j.ID), "job %s is queued again", j.ID)
	}
	kept := "has handled the failure of " + strings.Join(j.KeptSteps, ", ") + "; --kept-steps runs such steps again"
	onlyKept := len(j.KeptSteps) > 0 && len(j.KeptSteps) == j.Children[job.Failed]+j.Children[job.Cancelled]
	if onlyKept && !j.State.Ended() && j.NextAttempt.IsZero() && !hasStuckStep(cmd.Context(), jobs, j) {
		return fmt.Errorf("job %s has nothing to retry: it is %s, and %s", j.ID, j.State, kept)
	}
	err := batchDone(cmd, jobs.Retry(cmd.Context(), j.ID), "job %s is queued again", j.ID)
	if err == nil && len(j.KeptSteps) > 0 {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "job %s %s", j.ID, kept)
	}
	return err
}

// hasStuckStep reports whether a workflow waits for a step that is being retried or fits no slave,
// at any depth, or the job is itself a step that fits none.
func hasStuckStep(ctx context.Context, jobs *jobclient.Client, j *job.Job) bool {
	if j.Reason == job.ReasonInfeasible && j.Parent != "" && strings.HasPrefix(j.ID, j.Parent+":") {
		return true
	}
	if j.Array != nil || len(j.Children) == 0 {
		return false
	}
	filter := job.Filter{Parent: j.ID, States: slices.DeleteFunc(job.States(), job.State.Ended)}
	steps, _, _ := jobs.Collect(ctx, job.Query{Filter: filter}, 0) // without a list, none is known
	return slices.ContainsFunc(steps, func(step job.Job) bool {
		return step.Error != "" || step.State == job.BackingOff || hasStuckStep(ctx, jobs, &step)
	})
}

// explainSkippedSteps follows a retry by selection that has changed nothing, although steps or
// members of arrays may match.
func explainSkippedSteps(cmd *cobra.Command, jobs *jobclient.Client, filter job.Filter) {
	if len(filter.States) == 0 {
		filter.States = []job.State{job.Failed}
	}
	filter.TopLevel = false
	page, err := jobs.List(cmd.Context(), job.Query{Filter: filter, Limit: 1})
	if err != nil || len(page.Jobs) == 0 {
		return
	}
	switch j := page.Jobs[0]; {
	case strings.HasSuffix(j.ID, "~cleanup"):
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "the flags select the clean-up %s; retry it by its ID", j.ID)
	case isKeptStep(cmd.Context(), jobs, &j):
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "the flags select steps, which are retried with their workflows unless those "+
			"have handled the failure, as %s has; to run its step anyway: meros batch retry --kept-steps %s", j.Parent, j.ID)
	case j.Parent != "" && strings.HasPrefix(j.ID, j.Parent+":"):
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "the flags select steps, which are retried with their workflows, such as %s", j.Parent)
	case j.Parent != "" && filter.Parent == "":
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "the flags select members of the array %s; name it too, to retry them", j.Parent)
	}
}

// isKeptStep reports whether a job is a failed step that no retry of its workflow would run.
func isKeptStep(ctx context.Context, jobs *jobclient.Client, j *job.Job) bool {
	if j.State != job.Failed || !strings.HasPrefix(j.ID, j.Parent+":") {
		return false
	}
	parent, err := jobs.Get(ctx, j.Parent)
	return err == nil && (parent.State == job.Succeeded || slices.Contains(parent.KeptSteps, j.ID))
}
