package work

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

func newBatchSend() *cobra.Command {
	var s job.Signal
	cmd := batchChangeCommand("send JOB NAME [PAYLOAD]", "Send a named signal, such as an approval, to a function that waits for it",
		func(cmd *cobra.Command, jobs *jobclient.Client, args []string) error {
			return changeBatchJobs(cmd, jobs, args[:1], func(j job.Job) error {
				return batchDone(cmd, jobs.SendSignal(cmd.Context(), j.ID, s), "sent signal %s to job %s", s.Name, j.ID)
			})
		})
	cmd.Long = `Send a named signal to a function call, which receives it with task.WaitSignal. It is no Unix signal.
PAYLOAD is JSON, and null by default. A signal that comes early is kept, and sending it again changes nothing.`
	cmd.Example = `  meros batch send refund-17 approval true --launcher shop
  meros batch send refund-17 comment '"too late"' --id comment-2 --launcher shop`
	cmd.PreRunE = func(_ *cobra.Command, args []string) error {
		s.Name = args[1]
		if len(args) < 3 {
			return nil
		}
		s.Payload = []byte(args[2])
		if !json.Valid(s.Payload) {
			return cmdutil.Usagef(`payload %.80q: must be JSON, such as true, 42, '"text"' or '{"approved": true}'`, args[2])
		}
		return nil
	}
	cmd.Flags().StringVar(&s.ID, "id", "", "the `ID` that tells this signal from others of its name; the name by default")
	return cmd
}
