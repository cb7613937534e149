// Package stall measures how long work stands still when a machine fails. It runs embedded nodes
// with a durable launcher and default timeouts as real processes, injects one fault into each fresh
// cluster, and checks that every call gets exactly one result.
//
// The benchmark e2e/stall reports the times, on loopback. The multi-host test judges the outcomes,
// in network namespaces. Both must pass [Funcs] to slave.Supervise and then call [Child].
package stall

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
)

// Nodes is the size of a cluster.
const Nodes = 3

// bound limits each wait. It is far above every target, and far below the masters' ten minutes
// for a slave to register again.
const bound = 90 * time.Second

// Config says where the nodes run.
type Config struct {
	// Addresses has the host:port of each node.
	Addresses [Nodes]string
	// CgroupRoot is the parent cgroup of tasks. Defaults to the slave's default.
	CgroupRoot string
	// Hosts has the host of each node. Defaults to harness.Local.
	Hosts [Nodes]harness.Host
	// Cut drops all packets between a node and others, until restore is called. Without it, a machine that
	// dies closes its connections, and the rows "cut" and "link" cannot run.
	Cut func(node int, from ...int) (restore func() error, err error)
	// Busy is the length of the row "busy".
	Busy time.Duration
	// Printf receives progress, one line a call. Required.
	Printf func(format string, args ...any)
	// Log receives the nodes' logs. Without it, they go to the cluster's directory.
	Log *os.File
}

// A Figure is one measurement. A key that ends in "_s" is in seconds.
type Figure struct {
	Key   string
	Value float64
}

// The keys of the figures.
const (
	DeadCalls      = "dead_calls_s"     // from a machine's death until its calls have results
	DeadMarathon   = "dead_marathon_s"  // until Marathon's instances on it are replaced
	StopGap        = "stop_gap_s"       // longest gap in results when the leading node stops cleanly
	KillGap        = "kill_gap_s"       // when it is killed
	PauseGap       = "pause_gap_s"      // when the leading launcher's node is paused
	CutGap         = "cut_gap_s"        // when that node is cut off
	SilentGap      = "silent_gap_s"     // when it is paused, and also leads the masters
	Restart        = "restart_s"        // from a restarted single node's Ready to its first result
	BadSlaveFailed = "bad_slave_failed" // calls that fail although two of three slaves work
	LinkSlowCalls  = "link_slow_calls"  // calls of over 5 s, from 15 s after one link was cut
	ProblemListed  = "problem_s"        // from a fault until it is listed as a problem
	FalseAlarms    = "false_alarms"     // takeovers and unreachable slaves while the machine is busy
)

type row struct {
	name     string
	nodes    int
	marathon bool
	run      func(*cluster, context.Context) ([]Figure, error)
}

var rows = []row{
	{name: "dead", nodes: Nodes, marathon: true, run: (*cluster).machineDies},
	{name: "stop", nodes: Nodes, run: (*cluster).leaderStops},
	{name: "kill", nodes: Nodes, run: (*cluster).leaderIsKilled},
	{name: "pause", nodes: Nodes, run: (*cluster).launcherIsPaused},
	{name: "cut", nodes: Nodes, run: (*cluster).launcherIsCutOff},
	{name: "silent", nodes: Nodes, run: (*cluster).leaderFallsSilent},
	{name: "link", nodes: Nodes, run: (*cluster).linkIsCut},
	{name: "restart", nodes: 1, run: (*cluster).singleNodeRestarts},
	{name: "bad-slave", nodes: Nodes, run: (*cluster).slaveFailsEveryTask},
	{name: "busy", nodes: Nodes, run: (*cluster).machineIsBusy},
}

// Rows returns the names that Run accepts.
func Rows() []string {
	names := make([]string, len(rows))
	for i, r := range rows {
		names[i] = r.name
	}
	return names
}

// Run starts a cluster, injects the named row's fault, and ends the nodes with their tasks. It
// fails if a call gets no result, or two different ones.
func Run(ctx context.Context, base *harness.Cluster, cfg Config, name string) ([]Figure, error) {
	i := slices.IndexFunc(rows, func(r row) bool { return r.name == name })
	if i < 0 {
		return nil, fmt.Errorf("row %.60q is unknown (allowed: %v)", name, Rows())
	}
	c := newCluster(base, cfg, rows[i])
	var figures []Figure
	err := c.start(ctx)
	if err == nil {
		figures, err = rows[i].run(c, ctx)
	}
	if err = errors.Join(err, c.close(context.WithoutCancel(ctx))); err != nil {
		return nil, fmt.Errorf("row %s: %w", name, err)
	}
	return figures, nil
}

// await polls until condition returns nil, and otherwise returns its last error.
func await(ctx context.Context, what string, condition func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	poll := harness.Poll{Timeout: bound, Pause: 50 * time.Millisecond}
	if err := poll.Await(ctx, func() error { return condition(ctx) }); err != nil {
		return fmt.Errorf("wait until %s: %w", what, err)
	}
	return nil
}
