package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/internal/transport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// newOperations are the commands by which operators change a cluster's slaves, roles and frameworks.
func newOperations() []*cobra.Command {
	return []*cobra.Command{newDrain(), newDeactivate(), newReactivate(), newGone(), newQuota(), newWeight(), newTeardown()}
}

func newDrain() *cobra.Command {
	var grace, deadline time.Duration
	var gone bool
	cmd := operation("drain SLAVE", "Empty a slave: its tasks are killed, and it gets no others",
		func(cmd *cobra.Command, _ *masterFlags, args []string) (message.Operate, error) {
			how := offer.Drain{MaxGrace: -1, MarkGone: gone}
			switch {
			case deadline < 0:
				return message.Operate{}, badFlag("deadline", deadline.String(), "must not be below zero")
			case deadline == 0:
				how.Deadline = -1
			case deadline != offer.DefaultDrainDeadline:
				how.Deadline = deadline
			}
			if cmd.Flags().Changed("grace") {
				if how.MaxGrace = grace; grace < 0 {
					return message.Operate{}, badFlag("grace", grace.String(), "must not be below zero")
				}
			}
			var err error
			if gone {
				err = sure(cmd, "slave "+args[0]+" can never come back")
			}
			return message.Operate{Verb: message.VerbDrain, Slave: offer.SlaveID(args[0]), Drain: how}, err
		})
	cmd.Long = `Empty the slave with this id: its tasks are killed, so that their frameworks start them elsewhere, and it gets no others until meros reactivate.
The command does not wait for that: meros tasks shows which are left.`
	cmd.Flags().DurationVar(&grace, "grace", 0, "how long a task may take to end at most; by default as long as it asks for")
	cmd.Flags().DurationVar(&deadline, "deadline", offer.DefaultDrainDeadline, "how long to honour disruption budgets before killing the remaining tasks; 0 ignores them")
	cmd.Flags().BoolVar(&gone, "gone", false, "once the slave is empty, give it up for ever, as meros gone does")
	addYes(cmd)
	return cmd
}

func newDeactivate() *cobra.Command {
	return operation("deactivate SLAVE", "Keep a slave out of offers; its tasks go on",
		func(_ *cobra.Command, _ *masterFlags, args []string) (message.Operate, error) {
			return message.Operate{Verb: message.VerbDeactivate, Slave: offer.SlaveID(args[0])}, nil
		})
}

func newReactivate() *cobra.Command {
	return operation("reactivate SLAVE", "Offer a slave again, after drain or deactivate",
		func(_ *cobra.Command, _ *masterFlags, args []string) (message.Operate, error) {
			return message.Operate{Verb: message.VerbReactivate, Slave: offer.SlaveID(args[0])}, nil
		})
}

func newGone() *cobra.Command {
	cmd := operation("gone SLAVE", "Give up a slave for ever",
		func(cmd *cobra.Command, _ *masterFlags, args []string) (message.Operate, error) {
			return message.Operate{Verb: message.VerbMarkGone, Slave: offer.SlaveID(args[0])}, sure(cmd, "slave "+args[0]+" can never come back")
		})
	cmd.Long = `Give up the slave with this id for ever: frameworks are told that its tasks are gone, and may start others in their place. See first that nothing
of it runs any more.`
	addYes(cmd)
	return cmd
}

func newWeight() *cobra.Command {
	cmd := operation("weight ROLE NUMBER", "Set a role's share relative to others",
		func(_ *cobra.Command, _ *masterFlags, args []string) (message.Operate, error) {
			n, err := resource.ParseScalar(args[1])
			if err != nil || n == 0 {
				return message.Operate{}, usagef("weight: %q: must be a number above zero of at most three decimals, as in 1.5", args[1])
			}
			return message.Operate{Verb: message.VerbSetWeight, Role: args[0], Weight: n}, nil
		})
	cmd.Long = "Set a role's share relative to others: with weight 2 it gets twice what one of weight 1 gets, which is the default."
	return cmd
}

func newTeardown() *cobra.Command {
	cmd := operation("teardown FRAMEWORK", "End a framework and kill its tasks",
		func(cmd *cobra.Command, _ *masterFlags, args []string) (message.Operate, error) {
			return message.Operate{Verb: message.VerbTeardown, Framework: offer.FrameworkID(args[0])},
				sure(cmd, "the tasks of framework "+args[0]+" are killed, and it can never come back")
		})
	cmd.Long = "End the framework with this id, as meros tasks shows it: its tasks are killed, and it can never come back under that id."
	addYes(cmd)
	return cmd
}

// operation is a command that has the leading master carry out what call returns, if that has a verb. Its arguments are the words of use but the first.
func operation(use, short string, call func(*cobra.Command, *masterFlags, []string) (message.Operate, error)) *cobra.Command {
	f := &masterFlags{}
	name, wanted, _ := strings.Cut(use, " ")
	cmd := &cobra.Command{
		Use:   use,
		Short: short,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != len(strings.Fields(wanted)) || slices.Contains(args, "") {
				return usagef("%s: %d arguments: required is %s", name, len(args), wanted)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			m, err := call(cmd, f, args)
			if err != nil || m.Verb == 0 {
				return err
			}
			return f.operate(cmd.Context(), m)
		},
	}
	f.add(cmd)
	return cmd
}

func addYes(cmd *cobra.Command) {
	cmd.Flags().BoolP("yes", "y", false, "ask nothing; without a terminal nothing is asked anyway")
}

// sure asks whoever sits at a terminal, unless --yes is set, before what cannot be undone.
func sure(cmd *cobra.Command, what string) error {
	in, _ := cmd.InOrStdin().(*os.File)
	if yes, _ := cmd.Flags().GetBool("yes"); yes || in == nil || !term.IsTerminal(int(in.Fd())) {
		return nil
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "%s. Go on? [y/N] ", what)
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(in).ReadString('\n')
		answer <- strings.ToLower(strings.TrimSpace(line))
	}()
	select {
	case <-cmd.Context().Done():
		return interrupted(cmd.Context())
	case a := <-answer:
		if a != "y" && a != "yes" {
			return errors.New("nothing was changed")
		}
	}
	return nil
}

// operate has the leading master carry out a call. While the masters elect one, or where the outcome is lost, it is made again: each call says how
// things are to be.
func (f *masterFlags) operate(ctx context.Context, call message.Operate) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	return f.each(ctx, func(f *masterFlags, client *http.Client, address string) error {
		answer, err := f.one(ctx, client, http.MethodGet, address, "/members", nil)
		if err != nil {
			return err
		}
		var known struct{ Members []memberRow }
		if err := json.Unmarshal(answer, &known); err != nil {
			return fmt.Errorf("%s: %w", address, err)
		}
		leader := slices.IndexFunc(known.Members, func(m memberRow) bool { return m.Leader })
		if leader < 0 {
			return fmt.Errorf("%s: %w", address, errUnsure)
		}
		said, err := f.call(ctx, known.Members[leader].Address, call)
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w: %w", known.Members[leader].Address, errUnsure, err)
		case said.Reason == offer.ReasonNone:
			return nil
		case said.Reason == offer.ReasonNotLeader:
			return fmt.Errorf("%s: %w", known.Members[leader].Address, errUnsure)
		}
		return &refused{known.Members[leader].Address, said.Message}
	})
}

// call makes one call on one master.
func (f *masterFlags) call(ctx context.Context, master string, call message.Operate) (*message.Operated, error) {
	config, err := f.tls.config()
	if err != nil {
		return nil, err
	}
	nc, err := transport.Dialer{TLS: config, Domain: f.tls.domain, Insecure: f.tls.insecure}.Dial(ctx, master, transport.Node)
	if err != nil {
		return nil, err
	}
	conn := transport.NewConn(nc, transport.ConnConfig{})
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	if err := conn.Send(message.Envelope{Message: &call}); err != nil {
		return nil, err
	}
	for {
		envelopes, err := conn.Receive(nil)
		if err != nil {
			return nil, err
		}
		for _, e := range envelopes {
			if said, ok := e.Message.(*message.Operated); ok {
				return said, nil
			}
		}
	}
}
