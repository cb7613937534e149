package work

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/storage/history"
)

func newBatch() *cobra.Command {
	cmd := newBatchList("batch", "List, show, wait for, change, cancel and retry batch jobs")
	cmd.Long = `List, show, wait for, change, cancel and retry the jobs of meros submit, or with --launcher those of a program.
Without a command it lists the newest. A JOB is an ID, or a name, which stands for the newest job that has it.`
	cmd.Example = `  meros batch --state failed --since 24h
  meros batch list render --state failed
  meros batch retry render --failed
  meros batch --launcher jobs --name resize`
	show := launcherCommand("show JOB", "Show a job with its attempts, and why it waits or has failed", showBatchJob)
	cmdutil.AddJSON(show)
	cmd.AddCommand(newBatchList("list [JOB]", "List jobs, or the members or children of one"), show, newBatchCancel(), newBatchRetry(),
		newBatchWait(),
		batchChangeCommand("forget JOB...", "Delete the records of jobs that have ended, so that their IDs can be used again", forgetBatchJobs))
	cmd.AddCommand(newBatchControls()...)
	cmd.AddCommand(newBatchCounts(), newBatchSchedules())
	return cmd
}

// batchFilter is the flags that select jobs.
type batchFilter struct {
	states, names, labels []string
	since                 string
}

func (f *batchFilter) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringSliceVar(&f.states, "state", nil, "only jobs in these `STATES`: "+batchStateNames()+", or active for all that have not ended; any by default")
	flags.StringArrayVar(&f.names, "name", nil, "only jobs, or calls of a function, of this `NAME`; may be repeated; any by default")
	flags.StringArrayVar(&f.labels, "label", nil, "only jobs with this label, as `KEY=VALUE`; may be repeated; any by default")
	flags.StringVar(&f.since, "since", "", "only jobs that were submitted at this `TIME` or later, such as 24h, 7d or 2026-01-01; any by default")
}

func (f *batchFilter) empty() bool {
	return len(f.states)+len(f.names)+len(f.labels) == 0 && f.since == ""
}

func batchStateNames() string {
	var names []string
	for _, s := range job.States() {
		names = append(names, string(s))
	}
	return strings.Join(names, ", ")
}

// filter selects among the children of parent or, without one, among the jobs that have no parent.
func (f *batchFilter) filter(parent string) (job.Filter, error) {
	out := job.Filter{Names: f.names, Parent: parent, TopLevel: parent == ""}
	for _, text := range f.states {
		switch state := job.State(strings.ToLower(strings.TrimSpace(text))); {
		case state == "active":
			out.States = append(out.States, slices.DeleteFunc(job.States(), job.State.Ended)...)
		case slices.Contains(job.States(), state):
			out.States = append(out.States, state)
		default:
			return out, cmdutil.BadFlag("state", text, "must be active or one of "+batchStateNames())
		}
	}
	var err error
	if out.Labels, err = parseLabels(f.labels); err != nil {
		return out, err
	}
	if out.Since, err = history.ParseTime(f.since, time.Now()); err != nil {
		return out, cmdutil.BadFlag("since", f.since, err.Error())
	}
	return out, nil
}

// findBatchJob returns the job that a user means.
func findBatchJob(ctx context.Context, jobs *jobclient.Client, name string) (job.Job, error) {
	j, err := jobs.Find(ctx, name)
	if errors.Is(err, jobclient.ErrNoJob) {
		err = fmt.Errorf("%w, or its record has expired; meros batch lists them", err)
	}
	return j, err
}

// eachBatchJob finds all jobs before it acts on the first, so that a mistyped name changes nothing.
func eachBatchJob(ctx context.Context, jobs *jobclient.Client, names []string, do func(job.Job) error) error {
	return eachFound(names, func(name string) (job.Job, error) { return findBatchJob(ctx, jobs, name) }, do)
}

func eachFound(names []string, find func(string) (job.Job, error), do func(job.Job) error) (err error) {
	found := make([]job.Job, len(names))
	for i, name := range names {
		if found[i], err = find(name); err != nil {
			return err
		}
	}
	for i, j := range found {
		err := do(j)
		if rest := names[i+1:]; err != nil && len(rest) > 0 { // a repeat of the whole command may fail at the first job
			return fmt.Errorf("%w; remaining jobs: %s", err, strings.Join(rest, " "))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func newBatchCancel() *cobra.Command {
	var f batchFilter
	var all bool
	var cancelled int
	cmd := batchCommand("cancel [JOB...]", "Cancel jobs and kill their tasks", func(cmd *cobra.Command, jobs *jobclient.Client, args []string) error {
		ctx, out := cmd.Context(), cmdutil.TextOut(cmd)
		if selects := all || !f.empty(); selects == (len(args) > 0) {
			return cmdutil.Usagef("cancel: name the jobs, or else select them with --all, --state, --name, --label or --since")
		}
		if len(args) > 0 {
			return eachBatchJob(ctx, jobs, args, func(j job.Job) error {
				if j.State.Ended() {
					cmdutil.PrintLine(out, "job %s has ended already: %s", j.ID, j.State)
					return nil
				}
				cancelled++
				return batchDone(cmd, jobs.Cancel(ctx, j.ID), "job %s is cancelled", j.ID)
			})
		}
		filter, err := f.filter("")
		if err == nil {
			err = cmdutil.Confirm(cmd, "This cancels every job that the flags select, and kills its tasks; meros batch retry JOB runs one again")
		}
		if err != nil {
			return err
		}
		cancelled, err = jobs.CancelAll(ctx, filter)
		return batchDone(cmd, err, "cancelled jobs: %d", cancelled)
	})
	reportCount(cmd, "cancelled", &cancelled)
	f.add(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "cancel all jobs that you may change")
	cmdutil.AddYes(cmd)
	return cmd
}

func newBatchRetry() *cobra.Command {
	var f batchFilter
	var failed, withKept bool
	var retried int
	cmd := batchCommand("retry [JOB...]", "Run failed or cancelled jobs, or such members of arrays, again", func(cmd *cobra.Command, jobs *jobclient.Client, args []string) error {
		if failed {
			f.states = append(f.states, string(job.Failed))
		}
		retryAll := func(parent, what string) error {
			filter, err := f.filter(parent)
			if err != nil {
				return err
			}
			done, err := jobs.RetryAll(cmd.Context(), filter)
			retried += done.Count
			switch {
			case done.Refused > 0:
				defer cmdutil.PrintNotice(cmd.ErrOrStderr(), "%d could not be retried; the first: %s", done.Refused, done.FirstRefusal)
			case err == nil && done.Count == 0:
				defer explainSkippedSteps(cmd, jobs, filter)
			}
			return batchDone(cmd, err, "retried %s: %d", what, done.Count)
		}
		switch {
		case withKept && (len(args) == 0 || !f.empty()):
			return cmdutil.Usagef("retry: --kept-steps can repeat work, so name each workflow or step, and leave out the flags that select jobs")
		case len(args) == 0 && f.empty():
			return cmdutil.Usagef("retry: name the jobs, or select them with --failed, --state, --name, --label or --since")
		case len(args) == 0:
			return retryAll("", "jobs")
		}
		return eachBatchJob(cmd.Context(), jobs, args, func(j job.Job) error {
			switch unsuccessful := j.Children[job.Failed] + j.Children[job.Cancelled]; {
			case !f.empty() && j.Array != nil && j.State == job.Cancelled && !allMembersQueued(cmd.Context(), jobs, &j):
				return fmt.Errorf("job %s was cancelled before all members were queued; to retry it, leave out the flags", j.ID)
			case !f.empty() && len(j.Children) > 0:
				return retryAll(j.ID, "members of "+j.ID)
			case !f.empty() && !(failed && j.State == job.Failed):
				return fmt.Errorf("job %s has no members to select from, and its state is %s; to retry it, leave out the flags", j.ID, j.State)
			case j.State == job.Succeeded:
				return fmt.Errorf("job %s has succeeded; to run it again, submit it with another ID", j.ID)
			case unsuccessful == 0 && !j.State.Ended() && j.NextAttempt.IsZero() && !hasStuckStep(cmd.Context(), jobs, &j):
				return fmt.Errorf("job %s has nothing to retry: it is %s", j.ID, j.State)
			}
			retried++
			return retryBatchJob(cmd, jobs, &j, withKept)
		})
	})
	reportCount(cmd, "retried", &retried)
	cmd.Long = `Run failed or cancelled jobs again, under the same ID and with their full retries. Of an array, the members that
have succeeded are not repeated. With a JOB the flags select among its members, and without one among all jobs.
The steps of a workflow are retried with it, except those whose failure it has handled. These need --kept-steps, even
if you name them. Steps that keep failing get the options and the input that the code gives them now. Steps that fit
no slave get only the options.`
	f.add(cmd)
	cmd.Flags().BoolVar(&failed, "failed", false, "only those that have failed, and not those that were cancelled")
	cmd.Flags().BoolVar(&withKept, "kept-steps", false, "also run the failed steps that the workflow has handled, even if it has run a fallback")
	return cmd
}

// allMembersQueued reports whether each cancelled member of an array has a record. It is true if that
// is not known.
func allMembersQueued(ctx context.Context, jobs *jobclient.Client, array *job.Job) bool {
	counts, err := jobs.Count(ctx, job.Filter{Parent: array.ID})
	missing := array.Children[job.Cancelled]
	for _, c := range counts {
		missing -= c.States[job.Cancelled]
	}
	return err != nil || missing <= 0
}

func forgetBatchJobs(cmd *cobra.Command, jobs *jobclient.Client, args []string) error {
	find := func(name string) (job.Job, error) {
		if _, err := jobs.Get(cmd.Context(), name); errors.Is(err, jobclient.ErrExpired) {
			return job.Job{ID: name}, nil
		}
		return findBatchJob(cmd.Context(), jobs, name)
	}
	rest := args
	return changeFound(cmd, args, find, func(j job.Job) error {
		typed := rest[0]
		rest = rest[1:]
		whole := typed == j.ID || typed == fmt.Sprint(j.Number)
		if !whole && strings.HasSuffix(j.ID, typed) { // a tenant may leave out its prefix
			byID, err := jobs.Get(cmd.Context(), typed)
			whole = err == nil && byID.ID == j.ID
		}
		// A name stands for the newest job that has it, and after this command for the one before.
		if !whole {
			if err := cmdutil.ConfirmDeletion(cmd, typed, j.ID, "This deletes the record and the result of job "+j.ID+" for good"); err != nil {
				return err
			}
		}
		return batchDone(cmd, jobs.Forget(cmd.Context(), j.ID), "job %s is forgotten", j.ID)
	})
}

// reportCount adds --json, which prints how many jobs the command has changed once it has succeeded.
func reportCount(cmd *cobra.Command, field string, count *int) {
	cmdutil.AddJSON(cmd)
	cmd.PostRunE = func(cmd *cobra.Command, _ []string) error {
		return cmdutil.PrintIfJSON(cmd, map[string]int{field: *count})
	}
}

// batchDone reports a change, unless it has failed with err.
func batchDone(cmd *cobra.Command, err error, format string, args ...any) error {
	if err == nil {
		cmdutil.PrintLine(cmdutil.TextOut(cmd), format, args...)
	}
	return err
}
