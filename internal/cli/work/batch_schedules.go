package work

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

func newBatchSchedules() *cobra.Command {
	cmd := newScheduleList("schedules", "List, pause, resume and delete the schedules of periodic jobs")
	cmd.Long = `List, pause, resume and delete the schedules by which a launcher makes periodic jobs. Without a command it lists them.
SKIPPED counts the due times that got no job. A schedule that the program lists in
launcher.Config.Schedules can be paused, but only a deploy removes it.`
	cmd.Example = `  meros batch schedules --launcher jobs
  meros batch schedules pause nightly-report --launcher jobs`
	remove := scheduleChange("delete SCHEDULE...", "Delete schedules; jobs that they have made go on", "deleted", (*jobclient.Client).DeletePeriodic)
	remove.PostRun = func(cmd *cobra.Command, _ []string) {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "to bring a schedule back, have its program set it again")
	}
	cmd.AddCommand(newScheduleList("list", "List schedules, with their failures and skipped times"),
		scheduleChange("pause SCHEDULE...", "Keep schedules from making jobs until they are resumed", "paused", (*jobclient.Client).PausePeriodic),
		scheduleChange("resume SCHEDULE...", "Let paused schedules go on from their next due time", "resumed", (*jobclient.Client).ResumePeriodic),
		remove)
	return cmd
}

func newScheduleList(use, short string) *cobra.Command {
	cmd := batchCommand(use, short, func(cmd *cobra.Command, jobs *jobclient.Client, _ []string) error {
		all, err := jobs.Periodics(cmd.Context())
		if err != nil {
			return err
		}
		return cmdutil.PrintList(cmd, all, "SCHEDULE\tNAME\tWHEN\tSTATE\tNEXT\tSKIPPED\tNOTE", scheduleRow)
	})
	cmdutil.AddJSON(cmd)
	return cmd
}

func scheduleRow(p job.PeriodicSpec) []string {
	when, next := strings.TrimSpace(p.Cron+" "+p.Zone), "-"
	if p.Cron == "" {
		when = "every " + time.Duration(p.Every).String()
	}
	if !p.Next.IsZero() {
		next = localTime(p.Next)
	}
	state, note := "active", ""
	if s := p.Status; s.Failures > 0 {
		state, note = "failing", fmt.Sprintf("%d in a row; %s: %s", s.Failures, s.Failed, strings.Join(strings.Fields(s.Error), " "))
	}
	if p.Status.Blocker != "" {
		state, note = "blocked", p.Status.Blocker+" has not ended"
	}
	if p.Status.Paused {
		state = "paused"
	}
	return []string{p.Name, cmdutil.OrDash(p.JobName), when, state, next, strconv.FormatInt(p.Status.Skipped, 10), cmdutil.OrDash(note)}
}

// scheduleChange finds all schedules before it changes the first, so that a mistyped name changes nothing.
func scheduleChange(use, short, done string, change func(*jobclient.Client, context.Context, string) error) *cobra.Command {
	return batchChangeCommand(use, short, func(cmd *cobra.Command, jobs *jobclient.Client, names []string) error {
		all, err := jobs.Periodics(cmd.Context())
		if err != nil {
			return err
		}
		for _, name := range names {
			if !slices.ContainsFunc(all, func(p job.PeriodicSpec) bool { return p.Name == name }) {
				return fmt.Errorf("schedule %.200q: there is none of this name; meros batch schedules lists them", name)
			}
		}
		changed := []string{}
		for _, name := range names {
			if err = batchDone(cmd, change(jobs, cmd.Context(), name), "schedule %s is %s", name, done); err != nil {
				break
			}
			changed = append(changed, name)
		}
		return cmp.Or(err, cmdutil.PrintIfJSON(cmd, map[string][]string{"names": changed}))
	})
}
