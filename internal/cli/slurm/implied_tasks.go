package slurm

import (
	"cmp"
	"fmt"
	"strings"
)

// A topology is a node's sockets, a socket's cores and a core's threads. Zero means any number.
type topology [3]int

// topologyOptions are in the order of a topology. The last one gives all three.
var topologyOptions = []string{"sockets-per-node", "cores-per-socket", "threads-per-core", "extra-node-info"}

func parseTopologyCount(text string) (int, error) {
	if text == "*" {
		return 0, nil
	}
	least, _, _ := strings.Cut(text, "-") // Slurm ignores a maximum
	return between(1, maxCPUs)(least)
}

func parseTopology(text string) (t topology, err error) {
	for i, part := range strings.SplitN(text, ":", len(t)) {
		if t[i], err = parseTopologyCount(part); err != nil {
			return t, fmt.Errorf("must be SOCKETS[:CORES[:THREADS]], each from 1 to %d or *", maxCPUs)
		}
	}
	return t, nil
}

// readThreads returns the threads of a node that topologyOptions ask for, or 0.
func readThreads(r *reader) (threads int) {
	for i, count := range read(r, "extra-node-info", parseTopology) {
		if count := cmp.Or(read(r, topologyOptions[i], parseTopologyCount), count); count > 0 {
			threads = min(max(threads, 1)*count, maxTasks+1) // arrange refuses the latter
		}
	}
	return threads
}

// implyTasks derives the number of tasks as Slurm does: from the GPUs if each task has some, or else
// one for each thread, if the number of nodes is fixed.
func (s *shape) implyTasks(r *reader) {
	threads := readThreads(r)
	nodes := cmp.Or(s.nodes, len(s.hosts), 1)
	nodesGiven := s.nodes > 0 || len(s.hosts) > 0 || r.has("extra-node-info")
	divide := func(gpus int) int {
		if gpus%s.gpusPerTask != 0 {
			r.err = cmp.Or(r.err, fmt.Errorf("--gpus-per-task %d: must divide the %d GPUs that are asked for", s.gpusPerTask, gpus))
		}
		return gpus / s.gpusPerTask
	}
	switch {
	case s.tasks > 0 || s.perGPU > 0:
	case s.gpusPerTask > 0 && s.gpus > 0:
		s.impliedTasks = divide(s.gpus)
	case s.perNode > 0:
	case s.gpusPerTask > 0 && s.gpusPerNode > 0:
		s.impliedTasks = nodes * divide(s.gpusPerNode)
	case nodesGiven && s.nodes == s.mostNodes:
		s.impliedTasks = nodes * threads
		s.byTopology = true
	}
}

// warnOfTopology names the options that in Slurm would only choose nodes or bind tasks.
func (c *call) warnOfTopology(s *shape) {
	for _, name := range topologyOptions {
		if c.options.has(name) && !s.byTopology {
			c.warn("--%s is ignored: on Meros it only sets the number of tasks, given a fixed --nodes and no --ntasks", name)
		}
	}
}
