package work

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

// onlyTask returns the one task that a name stands for. A live task's ID or name and an app's whole ID
// come before the other names of meros status, because scripts rely on them. They need no answer from
// Marathon, Chronos or the launcher.
func (r *resolver) onlyTask(name string) (client.Task, error) {
	task, err := findTaskOrInstance(r.cmd, r.master, name)
	unresolved := errors.Is(err, client.ErrNotFound) || errors.As(err, new(*cmdutil.UsageError)) || errors.As(err, new(*client.AmbiguousError))
	if err != nil && !unresolved {
		return task, err
	}
	if err == nil && !task.State.Terminal() {
		return task, nil
	}
	r.inSlots = true
	s, err := r.resolve(name)
	if err != nil {
		return client.Task{}, err
	}
	switch s.kind {
	case kindTask:
		return s.task(), nil
	case kindBatch:
		if s.tasks, err = r.batchTasks(s); err != nil {
			return client.Task{}, err
		}
		// The slot of a job that has ended may be running another call.
		s.tasks = slices.DeleteFunc(s.tasks, func(t client.Task) bool { return s.ended && t.Slot != "" })
	}
	return onlyOne(name, s.live(), fmt.Errorf("%s has no running task; see meros status %s", s, cmdutil.ShellWord(name)))
}

// findTaskOrInstance is findTask that also takes the ID of a Marathon app or pod for its only task. It
// takes a prefix only if that has the generated part of an ID.
func findTaskOrInstance(cmd *cobra.Command, c *client.Client, name string) (client.Task, error) {
	task, notFound := findTask(cmd, c, name)
	isPrefix := notFound == nil && matchOf(name, string(task.ID), task.Name) == noMatch
	if isPrefix && !hasGeneratedPart(name, string(task.ID)) {
		notFound = client.ErrNotFound
	}
	if !errors.Is(notFound, client.ErrNotFound) {
		return task, notFound
	}
	within, _ := cmd.Flags().GetString("framework")
	framework, err := cmdutil.FrameworkID(cmd.Context(), c, within)
	if err != nil {
		return client.Task{}, err
	}
	tasks, err := c.Tasks(cmd.Context(), client.TaskFilter{Framework: framework})
	if err != nil {
		return client.Task{}, err
	}
	return onlyInstance(name, tasks, notFound)
}

// onlyInstance returns the one task of an app that has not ended, or notFound if there is none.
func onlyInstance(name string, tasks []client.Task, notFound error) (client.Task, error) {
	id := "/" + strings.Trim(name, "/")
	tasks = slices.DeleteFunc(slices.Clone(tasks), func(t client.Task) bool {
		app, _ := instanceOf(t.ID)
		return t.State.Terminal() || !strings.EqualFold(app, id)
	})
	return onlyOne(name, tasks, notFound)
}

func onlyOne(name string, tasks []client.Task, notFound error) (client.Task, error) {
	switch len(tasks) {
	case 0:
		return client.Task{}, notFound
	case 1:
		return tasks[0], nil
	}
	several := &client.AmbiguousError{Kind: "task", Name: name}
	for _, t := range tasks {
		several.Candidates = append(several.Candidates, fmt.Sprintf("%s (%v in %s)", t.ID, t.State, t.Framework))
	}
	return client.Task{}, cmdutil.Usagef("%v; give one task's id", several)
}
