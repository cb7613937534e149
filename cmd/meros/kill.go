package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/master/client"
)

func newKill() *cobra.Command {
	var wait bool
	cmd := clientCommand("kill TASK...", "Kill running tasks", func(cmd *cobra.Command, c *client.Client, args []string) error {
		tasks := make([]client.Task, len(args))
		for i, name := range args { // all are resolved before any is killed
			task, err := findTask(cmd, c, name)
			switch {
			case err != nil:
				return err
			case task.State.Terminal():
				return fmt.Errorf("task %q has already ended: %s", task.ID, task.State)
			case name != string(task.ID) && name != task.Name:
				if err := sure(cmd, fmt.Sprintf("%s matches task %s (%s), which will be killed", name, task.ID, task.Name)); err != nil {
					return err
				}
			}
			tasks[i] = task
		}
		for _, task := range tasks {
			if err := c.Kill(cmd.Context(), task.Framework, task.ID); err != nil {
				return err
			}
			printLine(cmd.OutOrStdout(), "killing task %s of framework %s", task.ID, task.Framework)
		}
		if !wait {
			return nil
		}
		for _, task := range tasks {
			if err := c.Wait(cmd.Context(), task); err != nil {
				return cmpError(interrupted(cmd.Context()), err)
			}
		}
		return nil
	})
	cmd.Long = `Kill running tasks. TASK is an id, a name or a unique id prefix. Each task gets SIGTERM, and SIGKILL
after its grace period. Its framework sees TASK_KILLED and may start a replacement, as Marathon does.`
	addFramework(cmd)
	addYes(cmd)
	cmd.Flags().BoolVar(&wait, "wait", false, "return only when the tasks have ended")
	return cmd
}
