package cmdutil

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
)

// AddTimeout adds the flag that Wait reads. Needs is the flag without which the command does not wait,
// if there is one. Effect says what becomes of the work, as in "the job goes on".
func AddTimeout(cmd *cobra.Command, needs, effect string) {
	usage := "exit with status 1 after waiting this long; " + effect + "; no limit by default"
	if needs != "" {
		usage = "with --" + needs + ": " + usage
	}
	timeout := cmd.Flags().Duration("timeout", 0, usage)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		waits, _ := cmd.Flags().GetBool(needs)
		switch {
		case *timeout < 0:
			return BadFlag("timeout", timeout.String(), "must not be below zero")
		case *timeout > 0 && needs != "" && !waits:
			return BadFlag("timeout", timeout.String(), "needs --"+needs)
		}
		err := run(cmd, args)
		if errors.Is(err, errTimeout) {
			return fmt.Errorf("not finished after %v; %s", *timeout, effect)
		}
		return err
	}
}

// AddCommandTimeout is AddTimeout for a command that waits from its start to its end.
func AddCommandTimeout(cmd *cobra.Command, needs, effect string) {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return Wait(cmd, func() error { return run(cmd, args) })
	}
	AddTimeout(cmd, needs, effect)
}

var errTimeout = errors.New("--timeout has passed")

// Wait calls wait, during which the command's context ends after --timeout.
func Wait(cmd *cobra.Command, wait func() error) error {
	timeout, _ := cmd.Flags().GetDuration("timeout")
	if timeout == 0 {
		return wait()
	}
	outer := cmd.Context()
	deadline := time.Now().Add(timeout)
	ctx, cancel := context.WithDeadline(outer, deadline)
	defer cancel()
	cmd.SetContext(ctx)
	defer cmd.SetContext(outer)
	err := wait()
	if err != nil && !time.Now().Before(deadline) {
		return errTimeout
	}
	return err
}
