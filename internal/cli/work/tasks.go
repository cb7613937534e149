package work

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/storage/history"
	"github.com/meros-project/meros/master/client"
)

type tasksFlags struct {
	framework, slave, state, since, until string
	all, failed                           bool
	limit                                 int
}

func newTasks() *cobra.Command {
	f := &tasksFlags{}
	cmd := cmdutil.ClientCommand("tasks", "List tasks", f.run)
	cmd.Long = `List the tasks that have not ended. With --all, --framework or a final --state such as TASK_FINISHED,
also list ended tasks.

With --since, --until or --failed, list only ended tasks, oldest first, each with its exit status, run
time, cpu time and peak memory. A TIME is an age such as 90m, 24h or 7d, or a local time such as
2027-01-31 or "2027-01-31 08:00".

Slaves keep their ended tasks for at least as long as the sandboxes. A slave that is down is named on
standard error, because its tasks are missing from the list. With --since, --until or --failed, and
without a terminal or --limit, the exit status is then 1.`
	cmd.Example = `  meros tasks --since 24h --failed
  meros tasks --since 7d --until 6d --json`
	cmdutil.AddJSON(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.framework, "framework", "", "only tasks of the framework with this id or `name`; by default of all")
	flags.StringVar(&f.slave, "slave", "", "only tasks on the slave with this id or host `name`; by default on all")
	flags.StringVar(&f.state, "state", "", "only tasks in this `state`, such as TASK_RUNNING or failed; by default in any")
	flags.BoolVarP(&f.all, "all", "a", false, "include ended tasks")
	flags.StringVar(&f.since, "since", "", "only tasks that ended at this `TIME` or later; by default at any time")
	flags.StringVar(&f.until, "until", "", "only tasks that ended before this `TIME`; by default at any time")
	flags.BoolVar(&f.failed, "failed", false, "only tasks that ended without finishing or being killed")
	flags.IntVar(&f.limit, "limit", 1000, "read at most this `number` of ended tasks from the slaves, the newest; all by default without a terminal")
	return cmd
}

// maxTaskLimit bounds --limit, since the whole list is held in memory.
const maxTaskLimit = 1_000_000

func (f *tasksFlags) onlyEnded() bool { return f.since != "" || f.until != "" || f.failed }

func (f *tasksFlags) filter(now time.Time) (filter client.HistoryFilter, err error) {
	filter.Failed, filter.Limit = f.failed, f.limit
	if f.state != "" && filter.State.UnmarshalText([]byte("TASK_"+strings.TrimPrefix(strings.ToUpper(f.state), "TASK_"))) != nil {
		return filter, cmdutil.BadFlag("state", f.state, "must be a state such as TASK_STAGING, TASK_RUNNING, TASK_FINISHED")
	}
	if filter.Since, err = history.ParseTime(f.since, now); err != nil {
		return filter, cmdutil.BadFlag("since", f.since, err.Error())
	}
	if filter.Until, err = history.ParseTime(f.until, now); err != nil {
		return filter, cmdutil.BadFlag("until", f.until, err.Error())
	}
	switch {
	case f.until != "" && filter.Until.Before(filter.Since):
		return filter, cmdutil.BadFlag("until", f.until, "must not be before --since "+f.since)
	case f.limit < 1 || f.limit > maxTaskLimit:
		return filter, cmdutil.BadFlag("limit", strconv.Itoa(f.limit), fmt.Sprintf("must be from 1 to %d", maxTaskLimit))
	case f.state != "" && f.onlyEnded() && !filter.State.Terminal():
		return filter, cmdutil.BadFlag("state", f.state, "must be a final state such as TASK_FINISHED with --since, --until or --failed")
	}
	return filter, nil
}

func (f *tasksFlags) run(cmd *cobra.Command, c *client.Client, _ []string) error {
	ctx := cmd.Context()
	filter, err := f.filter(time.Now())
	if err != nil {
		return err
	}
	filter.Limit = listLimit(cmd, f.limit, maxTaskLimit)
	if filter.Framework, err = cmdutil.FrameworkID(ctx, c, f.framework); err != nil {
		return err
	}
	if filter.Slave, err = cmdutil.SlaveID(ctx, c, f.slave); err != nil {
		return err
	}
	if f.onlyEnded() {
		return listEnded(cmd, c, filter)
	}
	ended := filter.State.Terminal() || f.state == "" && (f.all || f.framework != "")
	tasks, err := c.Tasks(ctx, client.TaskFilter{Framework: filter.Framework, Slave: filter.Slave, Ended: ended})
	if err == nil && ended {
		tasks, err = withForgotten(cmd, c, filter, tasks)
	}
	if err != nil {
		return err
	}
	tasks = slices.DeleteFunc(tasks, func(t client.Task) bool { return f.state != "" && t.State != filter.State })
	return cmdutil.PrintList(cmd, tasks, "TASK\tNAME\tSTATE\tHEALTH\tFRAMEWORK\tSLAVE", func(t client.Task) []string {
		return []string{string(t.ID), t.Name, t.State.String(), healthOf(t), string(t.Framework), string(t.Slave)}
	})
}

func healthOf(t client.Task) string {
	switch {
	case t.Healthy == nil, *t.Healthy && t.State.Terminal(): // its end may wait behind an unacknowledged status
		return "-"
	case *t.Healthy:
		return "healthy"
	}
	return "unhealthy"
}

// addFramework adds the flag that findTask reads.
func addFramework(cmd *cobra.Command) {
	cmd.Flags().String("framework", "", "look for the task only in the framework with this id or `name`; by default in all")
}

// findTask resolves a task's id, name or id prefix.
func findTask(cmd *cobra.Command, c *client.Client, name string) (client.Task, error) {
	framework, _ := cmd.Flags().GetString("framework")
	id, err := cmdutil.FrameworkID(cmd.Context(), c, framework)
	if err != nil {
		return client.Task{}, err
	}
	task, err := c.FindTask(cmd.Context(), id, name)
	if errors.As(err, new(*client.AmbiguousError)) && framework == "" {
		return task, cmdutil.Usagef("%v; give a whole id, or choose with --framework", err)
	}
	return task, cmdutil.WithHint(err, "meros tasks --all")
}
