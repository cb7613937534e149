package slurmcluster

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
)

// The size of every node, whatever the machine has.
const (
	CPUs      = 64
	memoryMiB = 65536
)

const (
	login   = "login"
	loginIP = shopcluster.OutsideIP
)

// A Cluster is the hosts and their daemons. Shell is safe for concurrent use.
type Cluster struct {
	*harness.Cluster
	network *netns.Network
	env     []string // of scripts, to find the cluster
	daemons map[string]*proc.Process
}

// create makes the hosts, which are named as in shopcluster, and starts nothing.
func (c *Cluster) create(hosts []string) (err error) {
	if missing := netns.Missing(); missing != "" {
		return errors.New("the cluster needs " + missing)
	}
	c.daemons = map[string]*proc.Process{}
	addresses := map[string]string{}
	names := "127.0.0.1 localhost\n" + loginIP + " " + login + "\n"
	for _, host := range hosts {
		addresses[host] = shopcluster.IP(host)
		names += addresses[host] + " " + host + "\n"
	}
	if c.network, err = netns.New(c.Prefix(), loginIP, addresses); err != nil {
		return err
	}
	return errors.Join(
		netns.Tool("", "ip", "-n", string(c.network.Bridge), "link", "set", "lo", "up"),
		netns.Tool(names, "install", "-m", "644", "/dev/stdin", c.Path("hosts")),
		netns.Tool("", "install", "-d", c.Path("home"), c.Path("home/bin")),
		netns.Tool("", "install", "-d", "-o", "nobody", c.Home()))
}

// Home is the directory that scripts see as /home/user.
func (c *Cluster) Home() string { return c.Path("home/user") }

// command gives a program a host's name and mounts. The caller puts it on the host's network.
func (c *Cluster) command(ctx context.Context, host string, args ...string) *exec.Cmd {
	const enter = `hostname "$0" && mount --bind "$1/hosts" /etc/hosts && mount --bind "$1/home" /home && shift && exec "$@"`
	cmd := exec.CommandContext(ctx, "unshare", append([]string{"--mount", "--uts", "sh", "-c", enter, host, c.Dir}, args...)...)
	cmd.Dir = "/"
	cmd.Env = append([]string{"PATH=/home/bin:/usr/bin:/bin:/usr/sbin:/sbin", "LANG=C.UTF-8"}, c.env...)
	return cmd
}

// daemon starts a program that runs until the cluster is removed.
func (c *Cluster) daemon(name, host string, args ...string) (err error) {
	c.daemons[name], err = c.Start(name, c.network.Node(host), c.command(context.Background(), host, args...))
	return err
}

// Shell runs a script with bash -e in dir, a directory below /home/user that it creates, and returns
// the standard output. The error has the standard error.
func (c *Cluster) Shell(ctx context.Context, dir, script string) (string, error) {
	cmd := c.command(ctx, login, "setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups",
		"bash", "-ec", `mkdir -p "$HOME/$0"; cd "$HOME/$0"; `+script, dir)
	cmd.Env = append(cmd.Env, "HOME=/home/user", "USER=nobody")
	cmd.WaitDelay = time.Second
	stdout, stderr, err := harness.Run(c.network.Bridge, cmd)
	if err != nil {
		err = fmt.Errorf("%w: %s", err, stderr)
	}
	return stdout, err
}

// awaitNodes waits until so many nodes are idle.
func (c *Cluster) awaitNodes(ctx context.Context, n int) error {
	var last error
	err := shopcluster.Await(ctx, "the nodes are idle", func() bool {
		var states string
		states, last = c.Shell(ctx, "", "sinfo -h -N -o '%N %t' | sort -u | cut -d' ' -f2") // a node has a line for each partition
		return slices.Equal(strings.Fields(states), slices.Repeat([]string{"idle"}, n))
	})
	if err != nil {
		return errors.Join(err, last)
	}
	return nil
}
