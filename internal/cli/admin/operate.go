package admin

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/cli/work"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func newDeactivate() *cobra.Command {
	return slaveOperation("deactivate SLAVE", "Keep a slave out of offers; its tasks keep running", deactivate)
}

func newReactivate() *cobra.Command {
	return slaveOperation("reactivate SLAVE", "Offer a slave again, after drain or deactivate", reactivate)
}

func deactivate(cmd *cobra.Command, c *client.Client, id offer.SlaveID) error {
	return c.Deactivate(cmd.Context(), id)
}

func reactivate(cmd *cobra.Command, c *client.Client, id offer.SlaveID) error {
	if err := c.Reactivate(cmd.Context(), id); err != nil {
		return err
	}

	after, _ := c.FindSlave(cmd.Context(), string(id)) // the slave is reactivated even if this fails
	if machineIsDown := after.TakenDown && !after.Drained; machineIsDown {
		return fmt.Errorf("slave %s gets no work yet, because its machine is down for maintenance; "+
			"bring it up with POST /machine/up (see docs/operations.md)", id)
	}
	return nil
}

func slaveOperation(use, short string, do func(*cobra.Command, *client.Client, offer.SlaveID) error) *cobra.Command {
	return cmdutil.ClientCommand(use, short, func(cmd *cobra.Command, c *client.Client, args []string) error {
		id, err := connectedSlaveID(cmd, c, args[0])
		if err != nil {
			return err
		}
		return do(cmd, c, id)
	})
}

// connectedSlaveID resolves a slave's name. Of several slaves with that host name, as after a
// reinstall, it takes the only one that is connected.
func connectedSlaveID(cmd *cobra.Command, c *client.Client, name string) (offer.SlaveID, error) {
	id, err := cmdutil.SlaveID(cmd.Context(), c, name)
	if !errors.As(err, new(*client.AmbiguousError)) {
		return id, err
	}

	slaves, _ := c.Slaves(cmd.Context()) // without them the name stays ambiguous
	slaves = slices.DeleteFunc(slaves, func(s client.Slave) bool { return s.State != "connected" || !strings.EqualFold(s.Hostname, name) })
	if len(slaves) != 1 {
		return "", err
	}
	cmdutil.PrintNotice(cmd.ErrOrStderr(), "using %s, the only connected slave named %s", slaves[0].ID, name)
	return slaves[0].ID, nil
}

// slaveToDrain makes no choice for --gone, which may well be meant for the slave that is lost.
func slaveToDrain(cmd *cobra.Command, c *client.Client, name string, gone bool) (offer.SlaveID, error) {
	if !gone {
		return connectedSlaveID(cmd, c, name)
	}
	id, err := cmdutil.SlaveID(cmd.Context(), c, name)
	if err != nil {
		return "", err
	}

	// The masters refuse this too, but only after the user has confirmed.
	s, _ := c.FindSlave(cmd.Context(), string(id))
	if s.State == "connected" && work.NameVolumes(cmd, c, id, false) > 0 {
		return "", fmt.Errorf("slave %s has persistent volumes, which --gone would lose; first move them with meros volumes move VOLUME SLAVE, "+
			"or give them up: run meros drain %[1]s, and then meros gone %[1]s", id)
	}
	return id, cmdutil.Confirm(cmd, fmt.Sprintf("slave %s can never come back", id))
}

func newDrain() *cobra.Command {
	var grace, deadline time.Duration
	var gone, wait, finish bool
	cmd := cmdutil.ClientCommand("drain SLAVE", "Empty a slave: kill its tasks and give it no new ones", func(cmd *cobra.Command, c *client.Client, args []string) error {
		how := offer.Drain{MaxGrace: -1, MarkGone: gone, Finish: finish}
		switch {
		case deadline < 0:
			return cmdutil.BadFlag("deadline", deadline.String(), "must not be below zero")
		case deadline == 0 && finish:
			return cmdutil.BadFlag("deadline", "0", "must be above zero with --finish")
		case deadline == 0:
			how.Deadline = -1
		case deadline != offer.DefaultDrainDeadline:
			how.Deadline = deadline
		}
		if cmd.Flags().Changed("grace") {
			if how.MaxGrace = grace; grace < 0 {
				return cmdutil.BadFlag("grace", grace.String(), "must not be below zero")
			}
		}
		id, err := slaveToDrain(cmd, c, args[0], gone)
		if err != nil {
			return err
		}
		before, _ := c.FindSlave(cmd.Context(), string(id)) // only for the notice
		watch := drainWatch{slave: id, ignoresBudgets: deadline == 0, removes: gone}
		if err := c.Drain(cmd.Context(), id, how); err != nil {
			return err
		}
		if before.Tasks > 0 && !finish && deadline > 0 {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "killing the tasks of slave %s; --finish would let those end whose time limit is before the deadline", id)
		}
		if work.NameVolumes(cmd, c, id, false); !wait {
			return nil
		}
		return cmdutil.Wait(cmd, func() error { return watch.wait(cmd, c) })
	})
	cmd.Long = `Kill the tasks of a slave, so that their frameworks start them elsewhere, and give it no new ones
until meros reactivate. SLAVE is an id or a host name. A task with a disruption budget, such as a
Marathon instance, stays until its service has enough others available, or until the deadline.
With --finish, a task whose time limit ends before the deadline, such as a short batch job, runs to its end.

With --wait, the exit status is 1 if the deadline has left a service below its minimum, and a replacement has
failed or is still starting. The slave is drained all the same, and a repeated command fails until the service
has recovered. This does not apply to services with persistent volumes, or with --deadline 0.`
	cmd.Flags().BoolVar(&wait, "wait", false, "print the progress until the slave is empty")
	cmdutil.AddTimeout(cmd, "wait", "the drain continues")
	cmd.Flags().DurationVar(&grace, "grace", 0, "the longest that a task may take to shut down; by default its own grace period")
	cmd.Flags().DurationVar(&deadline, "deadline", offer.DefaultDrainDeadline, "how long to honour disruption budgets and --finish before killing the remaining tasks; 0 ignores them")
	cmd.Flags().BoolVar(&finish, "finish", false, "let tasks run to their end if their time limit and grace are over before --deadline")
	cmd.Flags().BoolVar(&gone, "gone", false, "once the slave is empty, remove it permanently, as meros gone does, unless it has volumes; refused if it is connected and has some")
	cmdutil.AddYes(cmd)
	return cmd
}

// confirmGone names the volumes that are lost with a slave, even if it does not ask.
func confirmGone(cmd *cobra.Command, c *client.Client, id offer.SlaveID) error {
	what := fmt.Sprintf("slave %s can never come back", id)
	if work.NameVolumes(cmd, c, id, true) > 0 {
		what += ", and the data of these volumes are lost"
	}
	return cmdutil.Confirm(cmd, what)
}

func newWeight() *cobra.Command {
	cmd := cmdutil.ClientCommand("weight ROLE NUMBER", "Set a role's share relative to other roles", func(cmd *cobra.Command, c *client.Client, args []string) error {
		n, err := cmdutil.ParseAmount(args[1])
		if err != nil || n == 0 {
			return cmdutil.Usagef("weight: %q: must be a number above zero of at most three decimals, as in 1.5", args[1])
		}
		// SetWeight would take a very small weight for a Go program's forgotten unit.
		return c.Do(cmd.Context(), http.MethodPost, "/operate", map[string]any{"verb": "weight", "role": args[0], "weight": n}, nil)
	})
	cmd.Long = "Set a role's share relative to other roles. A role with weight 2 gets twice as much as one with the default weight of 1."
	return cmd
}
