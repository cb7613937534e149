package work

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// newBatchControls returns the commands that change a job which has not ended.
func newBatchControls() []*cobra.Command {
	return []*cobra.Command{
		batchControl("hold JOB...", "Keep jobs from starting until they are released; an attempt that runs goes on", "held", (*jobclient.Client).Hold),
		batchChangeCommand("release JOB...", "Let held jobs start", releaseBatchJobs),
		batchControl("requeue JOB...", "Kill running jobs and queue them again, without using up a retry", "requeued", (*jobclient.Client).Requeue),
		newBatchSkip(),
		selectingControl("abandon [JOB...]", "Cancel workflows and any other jobs, without running their clean-ups", "cancelled without its clean-ups",
			"This cancels every job that the flags select, also those that are not workflows, and runs no clean-ups", (*jobclient.Client).Abandon,
			func(j job.Job) bool { return j.Reason != job.ReasonCancelled }),
		newBatchPause(), newBatchResume(), newBatchChange(), newBatchSignal()}
}

// batchChangeCommand returns a command whose run calls changeBatchJobs.
func batchChangeCommand(use, short string, run func(*cobra.Command, *jobclient.Client, []string) error) *cobra.Command {
	cmd := batchCommand(use, short, run)
	cmdutil.AddJSON(cmd)
	return cmd
}

// changeBatchJobs is eachBatchJob for a change. With --json it prints the IDs that the names stood for,
// and after a failure those of the jobs that were changed before it.
func changeBatchJobs(cmd *cobra.Command, jobs *jobclient.Client, names []string, change func(job.Job) error) error {
	return changeFound(cmd, names, func(name string) (job.Job, error) { return findBatchJob(cmd.Context(), jobs, name) }, change)
}

func changeFound(cmd *cobra.Command, names []string, find func(string) (job.Job, error), change func(job.Job) error) error {
	ids := []string{}
	err := eachFound(names, find, func(j job.Job) error {
		if err := change(j); err != nil {
			return err
		}
		ids = append(ids, j.ID)
		return nil
	})
	return cmp.Or(err, cmdutil.PrintIfJSON(cmd, map[string][]string{"ids": ids}))
}

func batchControl(use, short, done string, do func(*jobclient.Client, context.Context, string) error) *cobra.Command {
	return batchChangeCommand(use, short, func(cmd *cobra.Command, jobs *jobclient.Client, args []string) error {
		return changeBatchJobs(cmd, jobs, args, func(j job.Job) error {
			return batchDone(cmd, do(jobs, cmd.Context(), j.ID), "job %s is %s", j.ID, done)
		})
	})
}

// selectingControl is batchControl for a command that also takes filters. Those select the open jobs
// that fit, and no steps: a step that is cancelled can start the clean-ups of its workflow.
func selectingControl(use, short, done, warning string, do func(*jobclient.Client, context.Context, string) error, fits func(job.Job) bool) *cobra.Command {
	var f batchFilter
	cmd := batchChangeCommand(use, short, selectAndChange(&f, done, warning, do, fits))
	f.add(cmd)
	cmdutil.AddYes(cmd)
	return cmd
}

// selectAndChange returns the run of a selectingControl.
func selectAndChange(f *batchFilter, done, warning string, do func(*jobclient.Client, context.Context, string) error,
	fits func(job.Job) bool) func(*cobra.Command, *jobclient.Client, []string) error {
	return func(cmd *cobra.Command, jobs *jobclient.Client, args []string) error {
		change := func(j job.Job) error {
			return batchDone(cmd, do(jobs, cmd.Context(), j.ID), "job %s is %s", j.ID, done)
		}
		if f.empty() == (len(args) == 0) {
			return cmdutil.Usagef("%s: name the jobs, or else select them with --state, --name, --label or --since", cmd.Name())
		}
		if len(args) > 0 {
			return changeBatchJobs(cmd, jobs, args, change)
		}

		if len(f.states) == 0 {
			f.states = []string{"active"}
		}
		filter, err := f.filter("")
		if err != nil {
			return err
		}
		if err := cmdutil.Confirm(cmd, warning); err != nil {
			return err
		}
		found, _, err := jobs.Collect(cmd.Context(), job.Query{Filter: filter, OldestFirst: true}, 0)
		if err != nil {
			return err
		}
		return changeSelected(cmd, slices.DeleteFunc(found, func(j job.Job) bool { return j.State.Ended() || !fits(j) }), change)
	}
}

// isParkedOrInWait includes a parked call that is being probed, which only its last attempt shows.
func isParkedOrInWait(j job.Job) bool {
	return j.Reason == job.ReasonParked || j.Reason == job.ReasonWait || phrase.Parked.Begins(j.Error)
}

// changeSelected passes over the jobs that refuse the change, since they may have gone on meanwhile.
func changeSelected(cmd *cobra.Command, selected []job.Job, change func(job.Job) error) (err error) {
	ids := []string{}
	for _, j := range selected {
		err = change(j)
		if refusal, refused := errors.AsType[*client.Error](err); refused && refusal.Status == http.StatusBadRequest {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "%v", err)
			err = nil
			continue
		}
		if err != nil {
			break
		}
		ids = append(ids, j.ID)
	}
	cmdutil.PrintLine(cmdutil.TextOut(cmd), "changed jobs: %d", len(ids))
	return cmp.Or(err, cmdutil.PrintIfJSON(cmd, map[string][]string{"ids": ids}))
}

// releaseBatchJobs passes over jobs that have ended, as those of an interrupted release soon have.
func releaseBatchJobs(cmd *cobra.Command, jobs *jobclient.Client, names []string) error {
	return changeBatchJobs(cmd, jobs, names, func(j job.Job) error {
		err := jobs.Release(cmd.Context(), j.ID)
		if refusal, refused := errors.AsType[*client.Error](err); refused && refusal.Status != http.StatusForbidden {
			if now, err := jobs.Get(cmd.Context(), j.ID); err == nil && now.State.Ended() {
				return batchDone(cmd, nil, "job %s has ended already: %s", j.ID, now.State)
			}
		}
		return batchDone(cmd, err, "job %s is released", j.ID)
	})
}

func newBatchChange() *cobra.Command {
	var update job.Update
	var limit time.Duration
	var priority int
	var cmd *cobra.Command
	cmd = batchControl("change JOB...", "Change the time limit or the priority of jobs that wait", "changed",
		func(jobs *jobclient.Client, ctx context.Context, id string) error {
			err := jobs.Update(ctx, id, update)
			if err == nil && update.Timeout != nil {
				warnOfRunningMembers(cmd, jobs, id)
			}
			return err
		})
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.Flags().Changed("max-time") {
			update.Timeout = new(job.Duration(limit))
		}
		if cmd.Flags().Changed("priority") {
			update.Priority = &priority
		}
		if update == (job.Update{}) {
			return cmdutil.Usagef("change: give --max-time, --priority or both")
		}
		return checkPriority(priority)
	}
	cmd.Flags().Var((*timeFlag)(&limit), "max-time", "the new limit of each attempt, or 0 for none; unchanged by default")
	cmd.Flags().IntVar(&priority, "priority", 0, "the new `number` that orders the waiting work of the role; unchanged by default")
	return cmd
}

// warnOfRunningMembers reads the job again, because members may have started just before the change.
func warnOfRunningMembers(cmd *cobra.Command, jobs *jobclient.Client, id string) {
	j, err := jobs.Get(cmd.Context(), id)
	if warning := jobclient.TimeLimitWarning(j); err == nil && warning != "" {
		cmdutil.PrintLine(cmd.ErrOrStderr(), "warning: job %s: %s", id, warning)
	}
}

func checkPriority(priority int) error {
	if priority < -offer.MaxPriority || priority > offer.MaxPriority {
		return cmdutil.BadFlag("priority", strconv.Itoa(priority), fmt.Sprintf("must be from %d to %d", -offer.MaxPriority, offer.MaxPriority))
	}
	return nil
}

func newBatchSignal() *cobra.Command {
	var s offer.Signal
	cmd := batchChangeCommand("signal JOB SIGNAL", "Send a signal such as USR1 to a running job", func(cmd *cobra.Command, jobs *jobclient.Client, args []string) (err error) {
		if s.Number, err = jobclient.ParseSignal(args[1]); err != nil {
			return cmdutil.Usagef("signal %q: %v", args[1], err)
		}
		return changeBatchJobs(cmd, jobs, args[:1], func(j job.Job) error {
			waiting := sync.OnceFunc(func() { cmdutil.PrintNotice(cmd.ErrOrStderr(), "waiting for the slave of job %s to report it", j.ID) })
			return batchDone(cmd, jobs.SignalProcess(cmd.Context(), j.ID, s, waiting), "sent signal %d to job %s", s.Number, j.ID)
		})
	})
	cmd.Flags().BoolVar(&s.All, "all", false, "send it to every process of the job, and not only to its script or command")
	return cmd
}
