package slurmcluster

import (
	"context"
	"slices"
)

// OnLogin returns a command line that runs a program where Shell runs scripts.
func (c *Cluster) OnLogin(args ...string) []string {
	cmd := c.command(context.Background(), login, append([]string{"setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"}, args...)...)
	return slices.Concat([]string{"nsenter", "--net=" + c.network.Bridge.Path(), "env", "-i", "HOME=/home/user"}, cmd.Env, cmd.Args)
}
