package work

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

func newKill() *cobra.Command {
	var wait bool
	cmd := resolvingCommand("kill TASK|APP|JOB|RUN...", "Kill tasks, the instances of an app, a job's runs, or a run that waits", func(r *resolver, names []string) error {
		r.certain, r.inSlots = true, true
		ctx := r.cmd.Context()
		subjects := make([]*subject, len(names))
		for i, name := range names { // all are resolved before any is killed
			var err error
			if subjects[i], err = r.resolve(name); err != nil {
				return err
			}
			if err := confirmKill(r.cmd, name, subjects[i]); err != nil {
				return err
			}
		}
		var killed []map[string]string
		for _, s := range subjects {
			if err := r.kill(ctx, s); err != nil {
				return err
			}
			killed = append(killed, map[string]string{"kind": s.kind, "id": s.id})
		}
		if err := cmdutil.PrintIfJSON(r.cmd, killed); err != nil || !wait {
			return err
		}
		return cmdutil.Wait(r.cmd, func() error {
			for _, s := range subjects {
				if err := r.awaitEnd(r.cmd.Context(), s); err != nil {
					return cmp.Or(cmdutil.Interrupted(ctx), err)
				}
			}
			return nil
		})
	})
	cmd.Long = `Kill running tasks. Each gets SIGTERM, and SIGKILL after its grace period. Its framework sees TASK_KILLED
and may start a replacement, as Marathon does.

An app loses all its instances, a Chronos job its started runs but not its schedule, a batch job is
cancelled, and a meros run that waits leaves the queue. On a terminal, a mere prefix of a task's id
needs your confirmation.` + namesHelp
	addFramework(cmd)
	cmdutil.AddYes(cmd)
	cmd.Flags().BoolVar(&wait, "wait", false, "return only when the tasks have ended")
	cmdutil.AddTimeout(cmd, "wait", "the tasks are still killed")
	cmdutil.AddJSON(cmd)
	return cmd
}

// confirmKill refuses what has nothing to kill, and asks before a guess or a whole app is killed.
func confirmKill(cmd *cobra.Command, name string, s *subject) error {
	live := s.live()
	switch {
	case s.kind == kindObject:
		return cmdutil.Usagef("%s cannot be killed: name one of its tasks, or run meros delete %s", s, s.id)
	case s.inSlot != nil && s.ended:
		return fmt.Errorf("task %q has already ended: %s", s.id, s.inSlot.State)
	case s.kind == kindTask && s.ended:
		return fmt.Errorf("task %q has already ended: %s", s.id, s.tasks[0].State)
	case s.ended:
		return fmt.Errorf("%s has already ended", s)
	case s.kind == kindApp && len(live) == 0:
		return fmt.Errorf("%s has no instance to kill; meros apps scale %s 0 keeps it from starting one", s, s.id)
	case s.kind == kindJob && len(live) == 0 && s.job.State == "idle":
		return fmt.Errorf("%s has no run to kill", s)
	case s.match == byPrefix && hasGeneratedPart(name, s.id): // acceptPrefix has asked about the others
		return cmdutil.Confirm(cmd, fmt.Sprintf("%s matches task %s (%s), which will be killed", name, s.id, s.tasks[0].Name))
	}
	if err := s.checkOneFramework(); err != nil || s.kind != kindApp || len(live) == 1 {
		return err
	}
	return cmdutil.Confirm(cmd, fmt.Sprintf("This kills all %d tasks of %s at once", len(live), s))
}

// checkOneFramework fails for an app or a job whose name the running tasks of two frameworks bear.
func (s *subject) checkOneFramework() error {
	live := s.live()
	if slices.ContainsFunc(live, func(t client.Task) bool { return t.Framework != live[0].Framework }) {
		return cmdutil.Usagef("%s has tasks in several frameworks; choose one with --framework", s)
	}
	return nil
}

// kill goes through a job's scheduler, which would otherwise count the kill as a failure and retry.
func (r *resolver) kill(ctx context.Context, s *subject) (err error) {
	var outcome string
	var queued int
	switch {
	case s.kind == kindBatch:
		outcome, err = "cancelled", s.launcher.Cancel(ctx, s.id)
	case s.inSlot != nil: // the slot may go on to another call meanwhile
		outcome, err = "is being killed, and its job runs again", s.launcher.RequeueAttempt(ctx, s.batch.ID, s.inSlot.Number)
	case s.kind == kindJob && s.api != nil:
		outcome = "its runs are being killed"
		queued, err = killJobRuns(ctx, s.api, url.PathEscape(s.id))
	case s.kind == kindRun: // this also ends the copies that wait
		outcome, err = "removed from the queue", r.master.Teardown(ctx, s.framework)
		if len(s.live()) > 0 {
			outcome = "its tasks are being killed"
		}
	default:
		return r.killTasks(ctx, s)
	}
	if err != nil {
		return err
	}
	cmdutil.PrintLine(cmdutil.TextOut(r.cmd), "%s: %s", s, outcome)
	if queued > 0 {
		cmdutil.PrintNotice(r.cmd.ErrOrStderr(), "runs that have not started stay queued (%d); kill each once it runs, or delete the job", queued)
	}
	return nil
}

func (r *resolver) killTasks(ctx context.Context, s *subject) error {
	for _, t := range s.live() {
		if err := r.master.Kill(ctx, t.Framework, t.ID); err == nil {
			cmdutil.PrintLine(cmdutil.TextOut(r.cmd), "killing task %s of framework %s", t.ID, t.Framework)
		} else if s.kind == kindTask || r.stillRuns(ctx, t) { // a pod's containers end together
			return err
		}
	}
	if s.kind == kindApp {
		cmdutil.PrintNotice(r.cmd.ErrOrStderr(), "Marathon starts replacements; meros apps scale %s 0 stops the app", s.id)
	}
	return nil
}

// stillRuns is true when in doubt.
func (r *resolver) stillRuns(ctx context.Context, t client.Task) bool {
	tasks, err := r.master.Tasks(ctx, client.TaskFilter{Framework: t.Framework, ID: t.ID})
	return err != nil || len(tasks) > 0
}

func (r *resolver) awaitEnd(ctx context.Context, s *subject) error {
	for _, t := range s.live() {
		t.ID = cmp.Or(t.Slot, t.ID) // a slot ends with a call that is killed
		if err := r.master.Wait(ctx, t); err != nil {
			return err
		}
	}
	for j := s.batch; s.kind == kindBatch && !j.State.Ended(); {
		var err error
		if j, err = s.launcher.Next(ctx, j, 10*time.Second); err != nil {
			return err
		}
	}
	return nil
}
