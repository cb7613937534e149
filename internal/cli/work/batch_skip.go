package work

import (
	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

func newBatchSkip() *cobra.Command {
	const (
		short   = "Let calls go on past a field, a changed input, history or a wait that their code no longer has"
		warning = "This skips a mismatch in every parked workflow that the flags select; a renamed step then runs again"
	)
	var f batchFilter
	var field string
	skipJobs := selectAndChange(&f, "queued again", warning, (*jobclient.Client).Skip, isParkedOrInWait)
	cmd := batchChangeCommand("skip [JOB...]", short, func(cmd *cobra.Command, jobs *jobclient.Client, args []string) error {
		switch {
		case !cmd.Flags().Changed("field"):
			return skipJobs(cmd, jobs, args)
		case len(args) > 0 || len(f.names) != 1 || field == "":
			return cmdutil.Usagef("skip: --field needs the name of a field and one --name, and takes no JOB")
		}
		return skipField(cmd, jobs, &f, field)
	})
	f.add(cmd)
	cmd.Flags().StringVar(&field, "field", "", "drop the field `NAME` from all open calls of the function --name, and from their steps and clean-ups; by default only one call is skipped")
	cmdutil.AddYes(cmd)
	return cmd
}

func skipField(cmd *cobra.Command, jobs *jobclient.Client, f *batchFilter, field string) error {
	filter, err := f.filter("")
	if err != nil {
		return err
	}
	filter.TopLevel = false // the function may be a step
	if err := cmdutil.Confirm(cmd, "This lets the open calls of "+f.names[0]+" run without their value of "+field); err != nil {
		return err
	}

	n, err := jobs.SkipField(cmd.Context(), filter, field)
	if err := batchDone(cmd, err, "calls that skip the field: %d", n); err != nil {
		return err
	}
	return cmdutil.PrintIfJSON(cmd, map[string]int{"skipped": n})
}
