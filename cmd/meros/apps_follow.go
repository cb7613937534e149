package main

import (
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/internal/cli/apply"
)

// deployFlags belong to the commands that start a deployment.
type deployFlags struct {
	force, detach bool
	timeout       time.Duration
}

func (f *deployFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.force, "force", false, "cancel deployments of the same apps that are in progress")
	cmd.Flags().BoolVarP(&f.detach, "detach", "d", false, "do not wait for the deployment")
	cmd.Flags().DurationVar(&f.timeout, "timeout", 0, "fail if the deployment has not ended after this long; it continues all the same; by default only if its instances keep failing")
}

// outageLimit is how long a command that follows a change waits for a server that does not answer.
const outageLimit = apply.OutageLimit

// follow prints the progress of rollouts to standard error until all have ended.
func (f *deployFlags) follow(cmd *cobra.Command, marathon marathonapi.Client, rollouts ...apply.Rollout) error {
	if f.detach {
		return nil
	}
	return apply.Follow(cmd.Context(), marathon, rollouts, f.timeout, newProgress(cmd.ErrOrStderr()).say)
}

// progress prints a line about something only when it differs from the last on its topic.
type progress struct {
	out  io.Writer
	said map[string]string
}

func newProgress(out io.Writer) *progress { return &progress{out: out, said: map[string]string{}} }

func (p *progress) say(id, topic, text string) {
	if key := id + " " + topic; p.said[key] != text {
		p.said[key] = text
		printLine(p.out, "%s: %s", id, text)
	}
}
