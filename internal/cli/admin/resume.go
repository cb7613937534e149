package admin

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/hold"
)

func newResume() *cobra.Command {
	cmd := cmdutil.ClientCommand("resume [FRAMEWORK]", "End the hold of a restored cluster", resume)
	cmd.Long = `End the hold of a cluster that was restored from a backup or a snapshot, or copied. The command shows the
missing slaves and the work that would start or end, and asks for confirmation. Without a terminal, it
needs --yes if work would end, if a slave or framework is missing, or if a framework has not announced
its work. Without --yes, it first waits up to 30s for returning slaves and frameworks to report.

With FRAMEWORK, an id or a name, only that framework is resumed. Drains, preemption, pools and the
collection of files wait for the whole cluster.`
	cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation, even if work ends")
	return cmd
}

func resume(cmd *cobra.Command, c *client.Client, args []string) error {
	ctx := cmd.Context()
	var r hold.Resumption
	what, again := "the cluster", "meros resume --yes"
	if len(args) > 0 {
		id, err := cmdutil.FrameworkID(ctx, c, args[0])
		if err != nil {
			return err
		}
		r.Framework = id
		what, again = "framework "+string(id), again+" "+string(id)
	}
	report, err := settledHold(cmd, c)
	if err != nil {
		return err
	}
	isHeld := slices.ContainsFunc(report.Frameworks, func(f hold.Framework) bool { return f.ID == r.Framework })
	mayBeUnlisted := len(report.Frameworks) == hold.MaxEntries
	if !report.OnHold || r.Framework != "" && !isHeld && !mayBeUnlisted {
		_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s is not on hold\n", what)
		return err
	}
	if err := cmdutil.PrintTable(cmd.OutOrStdout(), "", cmdutil.HoldRows(report, r.Framework)); err != nil {
		return err
	}
	if r.Confirmed, err = cmdutil.AskIfPossible(cmd, what+" starts and ends this work, and a kill cannot be undone"); err != nil {
		return err
	}
	err = c.Resume(ctx, r)
	if e, ok := errors.AsType[*client.Error](err); ok && e.Reason == offer.ReasonConditionFailed {
		return fmt.Errorf("%s stays on hold, because resuming may end work, or start work that is not listed; to confirm that, run: %s", what, again)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s is resumed\n", what)
	return err
}

const (
	settleWait = 30 * time.Second
	settlePoll = 250 * time.Millisecond
)

// settledHold waits for the reports on which a confirmation rests, unless --yes has given one.
func settledHold(cmd *cobra.Command, c *client.Client) (hold.Report, error) {
	ctx := cmd.Context()
	report, err := c.Hold(ctx)
	if yes, _ := cmd.Flags().GetBool("yes"); yes || !report.Settling {
		return report, err
	}
	cmdutil.PrintNotice(cmd.ErrOrStderr(), "waiting for slaves and frameworks to report")
	for end := time.Now().Add(settleWait); err == nil && report.Settling && time.Now().Before(end); {
		if !retry.Sleep(ctx, settlePoll) {
			return report, ctx.Err()
		}
		report, err = c.Hold(ctx)
	}
	return report, err
}
