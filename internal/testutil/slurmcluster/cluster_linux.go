package slurmcluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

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
	claim   *netns.Claim
	network *netns.Network
	env     []string // of scripts, to find the cluster
	daemons map[string]*proc.Process
}

// create makes the hosts, which are named as in shopcluster, and starts nothing.
func (c *Cluster) create(hosts []string) (err error) {
	if missing := netns.Missing(); missing != "" {
		return errors.New("the cluster needs " + missing)
	}
	if c.claim, err = netns.NewClaim(); err != nil {
		return err
	}
	c.daemons = map[string]*proc.Process{}
	addresses := map[string]string{}
	names := "127.0.0.1 localhost\n" + loginIP + " " + login + "\n"
	for _, host := range hosts {
		addresses[host] = shopcluster.IP(host)
		names += addresses[host] + " " + host + "\n"
	}
	if c.network, err = netns.New(c.claim.Prefix(), loginIP, addresses); err != nil {
		return err
	}
	return errors.Join(
		netns.Tool("", "ip", "-n", string(c.network.Bridge), "link", "set", "lo", "up"),
		netns.Tool(names, "install", "-m", "644", "/dev/stdin", c.path("hosts")),
		netns.Tool("", "install", "-d", c.path("home"), c.path("home/bin")),
		netns.Tool("", "install", "-d", "-o", "nobody", c.Home()))
}

func (c *Cluster) path(name string) string { return filepath.Join(c.claim.Dir, name) }

// Home is the directory that scripts see as /home/user.
func (c *Cluster) Home() string { return c.path("home/user") }

// command gives a program a host's name and mounts. The caller puts it on the host's network.
func (c *Cluster) command(ctx context.Context, host string, args ...string) *exec.Cmd {
	const enter = `hostname "$0" && mount --bind "$1/hosts" /etc/hosts && mount --bind "$1/home" /home && shift && exec "$@"`
	cmd := exec.CommandContext(ctx, "unshare", append([]string{"--mount", "--uts", "sh", "-c", enter, host, c.claim.Dir}, args...)...)
	cmd.Dir = "/"
	cmd.Env = append([]string{"PATH=/home/bin:/usr/bin:/bin:/usr/sbin:/sbin", "LANG=C.UTF-8"}, c.env...)
	return cmd
}

// daemon starts a program that runs until Close.
func (c *Cluster) daemon(name, host string, args ...string) (err error) {
	c.daemons[name], err = c.network.Node(host).Start(c.command(context.Background(), host, args...), c.path(name+".log"))
	return err
}

// Shell runs a script with bash -e in dir, a directory below /home/user that it creates, and returns
// the standard output. The error has the standard error.
func (c *Cluster) Shell(ctx context.Context, dir, script string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := c.command(ctx, login, "setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups",
		"bash", "-ec", `mkdir -p "$HOME/$0"; cd "$HOME/$0"; `+script, dir)
	cmd.Env = append(cmd.Env, "HOME=/home/user", "USER=nobody")
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &stdout, &stderr, time.Second
	err := c.network.Bridge.Do(cmd.Start)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		err = fmt.Errorf("%w: %s", err, &stderr)
	}
	return stdout.String(), err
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

// Logs returns the end of each daemon's log.
func (c *Cluster) Logs() string {
	var b strings.Builder
	for name := range c.daemons {
		fmt.Fprintf(&b, "== %s\n%s\n", name, proc.Tail(c.path(name+".log"), 1500))
	}
	return b.String()
}

// Close ends all processes, and removes the hosts and their files.
func (c *Cluster) Close() error {
	if c.claim == nil {
		return nil
	}
	return c.claim.Remove()
}
