package work

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func newBatchPause() *cobra.Command {
	cmd := batchCommand("pause NAME...", "Keep the jobs of a name, such as a function's calls, from starting", pauseNames)
	cmd.Long = `Keep the jobs of a name, such as a function's calls, from starting until meros batch resume NAME.
Attempts that run go on, and new jobs are accepted. meros status lists the pause while it lasts.`
	cmd.Example = "  meros batch pause resize --launcher jobs"
	return cmd
}

func pauseNames(cmd *cobra.Command, jobs *jobclient.Client, names []string) error {
	counts, err := jobs.Count(cmd.Context(), job.Filter{Names: names})
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := batchDone(cmd, jobs.PauseName(cmd.Context(), name), "%s is paused", name); err != nil {
			return err
		}
		if !slices.ContainsFunc(counts, func(c job.Count) bool { return c.Name == name }) {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "warning: no job has the name %q yet", name)
		}
	}
	return nil
}

func newBatchResume() *cobra.Command {
	cmd := batchCommand("resume [NAME...]", "Let the jobs of a paused name, or of a paused launcher, start again",
		func(cmd *cobra.Command, jobs *jobclient.Client, names []string) error {
			if len(names) == 0 {
				return resumeLauncher(cmd, jobs)
			}
			return resumeNames(cmd, jobs, names)
		})
	cmd.Long = `Let the jobs of a name start again after meros batch pause. Without a NAME, end the pause of the whole
launcher, as after meros snapshot restore --pause-batch; paused names then stay paused.`
	cmd.Example = "  meros batch resume resize --launcher jobs"
	return cmd
}

func resumeLauncher(cmd *cobra.Command, jobs *jobclient.Client) error {
	if err := batchDone(cmd, jobs.Resume(cmd.Context()), "the queue is running"); err != nil {
		return err
	}
	counts, _ := jobs.Count(cmd.Context(), job.Filter{}) // only for a warning
	if paused := pausedNames(counts); len(paused) > 0 {
		cmdutil.PrintNotice(cmd.ErrOrStderr(), "warning: still paused: %q; to resume a name, add it to this command", paused)
	}
	return nil
}

// resumeNames checks all names before it resumes the first, so that a mistyped name changes nothing.
func resumeNames(cmd *cobra.Command, jobs *jobclient.Client, names []string) error {
	counts, err := jobs.Count(cmd.Context(), job.Filter{Names: names})
	if err != nil {
		return err
	}
	paused := pausedNames(counts)
	for _, name := range names {
		if !slices.Contains(paused, name) {
			return fmt.Errorf("name %.200q: is not paused; meros status lists the paused names and schedules", name)
		}
	}
	for _, name := range names {
		if err := batchDone(cmd, jobs.ResumeName(cmd.Context(), name), "%s is resumed", name); err != nil {
			return err
		}
	}
	return nil
}

func pausedNames(counts []job.Count) (names []string) {
	for _, c := range counts {
		if c.Paused {
			names = append(names, c.Name)
		}
	}
	return names
}

// printPauses names the pauses of one framework, or of all, and the hold after a restore. Their jobs
// make no demands, so the queue lacks them.
func printPauses(cmd *cobra.Command, c *client.Client, only offer.FrameworkID) {
	problems, _ := c.Problems(cmd.Context()) // only for notices
	for _, p := range problems {
		if p.Code == "cluster-on-hold" {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "the cluster is on hold, so waiting work may be missing from the queue; see meros status")
		}

		isPause := slices.Contains([]string{"jobs-paused", "schedule-paused", "launcher-paused"}, p.Code)
		if isPause && (only == "" || only == p.Framework) {
			cmdutil.PrintNotice(cmd.ErrOrStderr(), "not in the queue: %s. %s", p.String(), p.Advice)
		}
	}
}
