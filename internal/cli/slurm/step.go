package slurm

import (
	"cmp"
	"fmt"
	"slices"
)

// A stepRequest asks node 0 for some of the job's cpus and GPUs.
type stepRequest struct {
	Tasks, CPUs    int // CPUs is for each task; 0 needs none
	Nodes, PerNode int // 0 means any number
	Hosts, Exclude []string
	// Overlap shares the cpus and GPUs with other steps.
	Overlap bool

	GPUsPerTask, GPUsPerNode int `json:",omitempty"`
}

// gpusFor returns the GPUs that the step holds on a node with that many of its tasks.
func (r *stepRequest) gpusFor(tasks int) int {
	if tasks == 0 {
		return 0
	}
	return max(tasks*r.GPUsPerTask, r.GPUsPerNode)
}

// place spreads a step evenly over the nodes that have the most cpus free. It returns the tasks by node,
// or nil if they do not fit. GPUs are not counted if freeGPUs is nil.
func (r *stepRequest) place(hosts []string, free, freeGPUs []int) []int {
	fits := func(node, tasks int) bool {
		hasGPUs := freeGPUs == nil || r.gpusFor(tasks) <= freeGPUs[node]
		return hasGPUs && tasks*r.CPUs <= free[node]
	}
	named := func(node int) int { return min(slices.Index(r.Hosts, hosts[node]), 0) } // 0 or -1
	var nodes []int
	for node, host := range hosts {
		wanted := named(node) == 0 || len(r.Hosts) == 0 || r.Nodes > len(r.Hosts)
		if wanted && fits(node, 1) && !slices.Contains(r.Exclude, host) {
			nodes = append(nodes, node)
		}
	}
	slices.SortStableFunc(nodes, func(a, b int) int { return cmp.Or(named(b)-named(a), free[b]-free[a]) })
	count := min(cmp.Or(r.Nodes, len(r.Hosts), len(nodes)), r.Tasks)
	if count == 0 || count > len(nodes) || slices.ContainsFunc(nodes[:min(count, len(r.Hosts))], func(node int) bool { return named(node) != 0 }) {
		return nil
	}
	nodes = nodes[:count]
	slices.Sort(nodes)
	tasks := make([]int, len(hosts))
	for left := r.Tasks; left > 0; {
		before := left
		for _, node := range nodes {
			belowLimit := r.PerNode == 0 || tasks[node] < r.PerNode
			if left > 0 && belowLimit && fits(node, tasks[node]+1) {
				tasks[node]++
				left--
			}
		}
		if left == before {
			return nil
		}
	}
	return tasks
}

// runStep waits until a step fits, and holds its cpus and GPUs until srun closes the connection.
func (a *agent) runStep(l *link, r *stepRequest) {
	j := &a.job
	g := grant{Tasks: r.place(j.Hosts, j.CPUs, j.GPUs)}
	if g.Tasks == nil && r.place(j.Hosts, j.CPUs, nil) != nil {
		_ = l.send(grant{Refusal: fmt.Sprintf("more GPUs requested than permitted: the job has %s on %s",
			repeats(j.GPUs), compressHosts(j.Hosts))})
		return
	}
	if g.Tasks == nil {
		_ = l.send(grant{Refusal: fmt.Sprintf("more processors or nodes requested than permitted: the job has %s cpus on %s",
			repeats(j.CPUs), compressHosts(j.Hosts))})
		return
	}
	left := false
	go func() {
		_ = l.receive(&struct{}{})
		a.change(func() { left = true })
	}()
	take := func(sign int) {
		for node, tasks := range g.Tasks {
			if !r.Overlap {
				a.free[node] -= sign * tasks * r.CPUs
			}
			if !r.Overlap && a.freeGPUs != nil {
				a.freeGPUs[node] -= sign * r.gpusFor(tasks)
			}
		}
	}
	// The two grants are too small to block while mu is held.
	a.mu.Lock()
	defer a.mu.Unlock()
	for told := false; !left; a.changed.Wait() {
		if !r.Overlap {
			g.Tasks = r.place(j.Hosts, a.free, a.freeGPUs)
		}
		if g.Tasks != nil && !slices.Contains(a.addresses, "") {
			break
		}
		if g.Tasks == nil && !told {
			told = l.send(grant{Waiting: true}) == nil
		}
	}
	if left {
		return
	}
	take(1)
	g.Step, g.Addresses = a.steps, a.addresses
	a.steps++
	_ = l.send(g) // a failure also ends the receive
	for !left {
		a.changed.Wait()
	}
	take(-1)
	a.changed.Broadcast()
}
