package work

import (
	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

func newBatchHistory() *cobra.Command {
	cmd := batchCommand("history JOB", "Print what an open workflow has stored, to test new code against it",
		func(cmd *cobra.Command, jobs *jobclient.Client, args []string) error {
			return eachBatchJob(cmd.Context(), jobs, args, func(j job.Job) error {
				history, err := jobs.History(cmd.Context(), j.ID)
				if err != nil {
					return err
				}
				return cmdutil.PrintJSON(cmd.OutOrStdout(), history)
			})
		})
	cmd.Long = `Print the input, steps, waits, signals and clean-ups of an open function call as JSON.
A Go test continues the call from that file with task.Inline.History.`
	cmd.Example = `  meros batch history refund-17 --launcher shop`
	return cmd
}
