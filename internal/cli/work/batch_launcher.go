package work

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros/internal/api/jobclient"
	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// batchLeaderWait lets a script that submits jobs outlast a failover, also one on ZooKeeper.
const batchLeaderWait = 25 * time.Second

func addLauncherFlag(cmd *cobra.Command, name *string) {
	cmd.Flags().StringVar(name, "launcher", "", "`NAME` under which a program has registered its durable launcher, or that one's HOST:PORT or URL; by default the masters' own")
}

// batchCommand is ClientCommand for a command that talks to a durable launcher.
func batchCommand(use, short string, run func(*cobra.Command, *jobclient.Client, []string) error) *cobra.Command {
	return launcherCommand(use, short, func(r *resolver, jobs *jobclient.Client, args []string) error { return run(r.cmd, jobs, args) })
}

// launcherCommand is batchCommand for a command that also talks to the masters.
func launcherCommand(use, short string, run func(*resolver, *jobclient.Client, []string) error) *cobra.Command {
	s, name := &restSession{}, ""
	cmd := &cobra.Command{Use: use, Short: short, Args: cmdutil.ArgsOfUse}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		s.flags.LeaderWait = batchLeaderWait
		return s.with(func() error {
			jobs, err := findLauncher(cmd.Context(), s, name)
			if err != nil {
				return err
			}
			return run(&resolver{restSession: s, cmd: cmd}, jobs, args)
		})
	}
	s.flags.Add(cmd)
	addLauncherFlag(cmd, &name)
	return cmd
}

// findLauncher returns the launcher of a name or at an address. Without either, that is the masters'
// own or, if they have none, the only one in the cluster.
func findLauncher(ctx context.Context, s *restSession, given string) (*jobclient.Client, error) {
	name, address := cmp.Or(given, jobclient.BuiltIn), ""
	if strings.ContainsAny(given, ":/") {
		address = given
	}
	api, err := s.connect(ctx, url.PathEscape(name), "launcher", address)
	if err == nil {
		return jobclient.New(api.do), nil
	} else if !errors.As(err, new(notRunning)) {
		return nil, err
	}
	names, err := jobclient.Launchers(ctx, s.master)
	switch {
	case err != nil:
		return nil, err
	case given == "" && len(names) == 1:
		return findLauncher(ctx, s, names[0])
	case name != jobclient.BuiltIn:
		return nil, fmt.Errorf("--launcher %q: no such launcher is running (running: %q)", name, names)
	case len(names) > 0:
		return nil, fmt.Errorf("the masters have no launcher of their own; choose one of %q with --launcher", names)
	}
	return nil, errors.New("the masters have no launcher for batch jobs: in a Go program, set master.Config.Batch")
}
