package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func newTasks() *cobra.Command {
	var framework, slave, state string
	var all bool
	cmd := clientCommand("tasks", "List tasks", func(cmd *cobra.Command, c *client.Client, _ []string) (err error) {
		var only offer.State
		if state != "" && only.UnmarshalText([]byte("TASK_"+strings.TrimPrefix(strings.ToUpper(state), "TASK_"))) != nil {
			return badFlag("state", state, "must be a state such as TASK_STAGING, TASK_RUNNING, TASK_FINISHED")
		}
		filter := client.TaskFilter{Ended: all || only.Terminal() || framework != ""}
		if filter.Framework, err = frameworkID(cmd.Context(), c, framework); err != nil {
			return err
		}
		if filter.Slave, err = slaveID(cmd.Context(), c, slave); err != nil {
			return err
		}
		tasks, err := c.Tasks(cmd.Context(), filter)
		if err != nil {
			return err
		}
		tasks = slices.DeleteFunc(tasks, func(t client.Task) bool { return state != "" && t.State != only })
		return printList(cmd, tasks, "TASK\tNAME\tSTATE\tHEALTH\tFRAMEWORK\tSLAVE", func(t client.Task) []string {
			return []string{string(t.ID), t.Name, t.State.String(), healthOf(t), string(t.Framework), string(t.Slave)}
		})
	})
	cmd.Long = `List the tasks that have not ended. With --all, --framework or a final --state such as TASK_FINISHED,
also list the ended tasks that the leading master remembers.`
	addJSON(cmd)
	cmd.Flags().StringVar(&framework, "framework", "", "only tasks of the framework with this id or `name`; by default of all")
	cmd.Flags().StringVar(&slave, "slave", "", "only tasks on the slave with this id or host `name`; by default on all")
	cmd.Flags().StringVar(&state, "state", "", "only tasks in this `state`, such as TASK_RUNNING or failed; by default in any")
	cmd.Flags().BoolVarP(&all, "all", "a", false, "include ended tasks")
	return cmd
}

func healthOf(t client.Task) string {
	switch {
	case t.Healthy == nil:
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
	id, err := frameworkID(cmd.Context(), c, framework)
	if err != nil {
		return client.Task{}, err
	}
	task, err := c.FindTask(cmd.Context(), id, name)
	if errors.As(err, new(*client.AmbiguousError)) && framework == "" {
		return task, usagef("%v; give a whole id, or choose with --framework", err)
	}
	return task, withHint(err, "meros tasks --all")
}

// frameworkID resolves a framework's id, name or id prefix. An empty name stays empty.
func frameworkID(ctx context.Context, c *client.Client, name string) (offer.FrameworkID, error) {
	if name == "" {
		return "", nil
	}
	f, err := c.FindFramework(ctx, name)
	return f.ID, withHint(err, "meros frameworks --all")
}

// slaveID is frameworkID for slaves.
func slaveID(ctx context.Context, c *client.Client, name string) (offer.SlaveID, error) {
	if name == "" {
		return "", nil
	}
	s, err := c.FindSlave(ctx, name)
	return s.ID, withHint(err, "meros slaves")
}

// withHint completes the error of a Find method.
func withHint(err error, lister string) error {
	switch {
	case errors.As(err, new(*client.AmbiguousError)):
		return &usageError{err}
	case errors.Is(err, client.ErrNotFound):
		return fmt.Errorf("%w (%s lists them)", err, lister)
	}
	return err
}

func orDash[T ~string](text T) string { return cmp.Or(string(text), "-") }
