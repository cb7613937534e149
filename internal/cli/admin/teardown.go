package admin

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/cli/work"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

const (
	teardownLoss    = "its tasks are killed, and all that it stores in the cluster is deleted, such as the definitions of apps, jobs and objects"
	teardownWayBack = "to get definitions back after a teardown, start the framework and apply their files again, or restore a backup of the masters; " +
		"persistent volumes stay, and meros volumes lists them"
	maxItemsNamed = 20
)

func newTeardown() *cobra.Command {
	cmd := cmdutil.ClientCommand("teardown FRAMEWORK", "Remove a framework, kill its tasks and delete its stored state", teardown)
	cmd.Long = `Remove a framework, kill its tasks, and delete all that it stores in the cluster: the definitions of
Marathon's apps, of Chronos' jobs or of a controller's objects, or a launcher's jobs, results and schedules.
To get them back, apply their files again, or restore a backup of the masters. Persistent volumes stay.

FRAMEWORK is an id or a name. It can never register with the same id again. To stop a framework and keep
its state, stop its process instead.`
	cmdutil.AddConfirmationFlags(cmd)
	return cmd
}

func teardown(cmd *cobra.Command, c *client.Client, args []string) error {
	id, err := cmdutil.FrameworkID(cmd.Context(), c, args[0])
	if errors.Is(err, client.ErrNotFound) && !cmdutil.IsDryRun(cmd) {
		return teardownUnseen(cmd, c, offer.FrameworkID(args[0]), err)
	}
	if err != nil {
		return err
	}

	f, _ := c.FindFramework(cmd.Context(), string(id)) // only for its name and its work
	items := work.ItemsOf(cmd, c, f, maxItemsNamed)
	for _, item := range items[:min(len(items), maxItemsNamed)] {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "tearing down %s deletes %s %s", f.Name, item.Kind, item.Name)
	}
	if more := len(items) - maxItemsNamed; more > 0 {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "and %d more", more)
	}
	cmdutil.PrintNotice(cmd.ErrOrStderr(), "%s", teardownWayBack)
	what := fmt.Sprintf("framework %s can never come back: %s", id, teardownLoss)
	if cmdutil.IsDryRun(cmd) {
		return cmdutil.PrintDryRun(cmd, what)
	}
	if err := cmdutil.Confirm(cmd, what); err != nil {
		return err
	}

	if err := c.Teardown(cmd.Context(), id); err != nil {
		return err
	}
	cmdutil.PrintNotice(cmd.ErrOrStderr(), "removed framework %s: %s", id, teardownLoss)
	return nil
}

// teardownUnseen asks the master to remove a framework that the caller's list lacks. It may be another
// tenant's, and only the master can audit the attempt.
func teardownUnseen(cmd *cobra.Command, c *client.Client, id offer.FrameworkID, notFound error) error {
	if _, isID := registry.FrameworkNumber(id); isID { // anything else removes nothing
		if err := cmdutil.Confirm(cmd, fmt.Sprintf("you see no framework %s; if there is one, it can never come back: %s", id, teardownLoss)); err != nil {
			return err
		}
	}
	err := c.Teardown(cmd.Context(), id)
	if e, ok := errors.AsType[*client.Error](err); ok && e.Status < http.StatusInternalServerError {
		return notFound
	}
	return err
}
