package sched

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer/resource"
)

// PodStats describe one run of a GPU workload. Times are those of the simulation: a tenth
// (1/Speedup) of the trace's.
type PodStats struct {
	Played       int
	TooLarge     int // pods that fit none of the machines and were left out
	NeverStarted int
	// Utilization is the share of GPU time that was in use from the first submission to the last.
	Utilization float64
	// Waits are, for each pod, the times from its submission to the start of its last attempt.
	Waits       [Classes][]time.Duration
	Preemptions int
	// WorkLost is the GPU time of preempted attempts divided by that of all attempts.
	WorkLost float64
}

func (s Size) resources() (resource.Resources, error) {
	return resource.Parse(fmt.Sprintf("cpus:%d.%03d;mem:%d;gpus:%d", s.MilliCPUs/1000, s.MilliCPUs%1000, s.MemMiB, s.GPUs))
}

// PlayPods submits the pods to one launcher, with their class as priority and without a time limit.
// With preempt, a pod may displace lower classes, which then start again from the beginning.
func PlayPods(ctx context.Context, nodes []Size, pods []Pod, preempt bool) (s PodStats, err error) {
	machines, err := machinesOf(nodes)
	if err != nil {
		return s, err
	}
	s.TooLarge = len(pods)
	pods = slices.DeleteFunc(slices.Clone(pods), func(p Pod) bool {
		return !slices.ContainsFunc(nodes, func(n Size) bool { return n.holds(p.Size) })
	})
	s.Played, s.TooLarge = len(pods), s.TooLarge-len(pods)
	if len(pods) == 0 {
		return s, errors.New("no pod fits any of the machines")
	}
	c, err := newCluster(ctx, machines, maxYield, "gpu")
	if err != nil {
		return s, err
	}
	first, longest := pods[0].Submit, time.Duration(0)
	for i := range pods {
		p := &pods[i]
		p.Submit, p.Run = (p.Submit-first)/Speedup, p.Run/Speedup
		longest = max(longest, p.Run)
		needs, err := p.resources()
		if err == nil {
			err = c.advance(p.Submit)
		}
		if err == nil {
			err = c.launchers[0].Submit(launcher.Task{Task: sleeper(fmt.Sprint("pod", i), i, p.Run, needs),
				Priority: int(p.Class), Preempt: preempt, Policy: core.BestFit})
		}
		if err != nil {
			return s, fmt.Errorf("pod %d: %w", i, err)
		}
	}
	span := max(c.now(), time.Second)
	if err := c.finish(len(pods), 10*(span+longest)); err != nil {
		return s, err
	}

	var busy, all, lost float64 // GPU seconds
	starts := slices.Repeat([]time.Duration{Never}, len(pods))
	for _, p := range c.processes() {
		i := jobOf(p.Task)
		began, ended, gpus := p.Began.Sub(c.began), c.now(), float64(pods[i].GPUs)
		if !p.Ended.IsZero() {
			ended = p.Ended.Sub(c.began)
		}
		starts[i] = began
		busy += gpus * (min(ended, span) - min(began, span)).Seconds()
		all += gpus * (ended - began).Seconds()
		if !p.Ended.IsZero() && !p.Exit.Success() {
			s.Preemptions++
			lost += gpus * (ended - began).Seconds()
		}
	}
	for i, p := range pods {
		if starts[i] == Never {
			s.NeverStarted++
			starts[i] = c.now()
		}
		s.Waits[p.Class] = append(s.Waits[p.Class], starts[i]-p.Submit)
	}
	s.Utilization = busy / (float64(totalGPUs(nodes)) * span.Seconds())
	s.WorkLost = lost / max(all, 1)
	return s, nil
}

func machinesOf(nodes []Size) (machines []sim.Machine, err error) {
	machines = make([]sim.Machine, len(nodes))
	for i, n := range nodes {
		if machines[i].Resources, err = n.resources(); err != nil {
			return nil, fmt.Errorf("machine %d: %w", i, err)
		}
	}
	return machines, nil
}

// FillStats describe how well machines were filled.
type FillStats struct {
	Held               float64 // the share of all GPUs
	Multi, MultiPlaced int     // pods that need several GPUs, and those of them that run
}

// FillPods submits pods that never end, one after the other and with default settings, until they
// ask for all GPUs of the nodes.
func FillPods(ctx context.Context, nodes []Size, pods []Pod) (s FillStats, err error) {
	const gap, forever = 2 * time.Second, 1000 * time.Hour
	machines, err := machinesOf(nodes)
	if err != nil {
		return s, err
	}
	c, err := newCluster(ctx, machines, maxYield, "gpu")
	if err != nil {
		return s, err
	}
	asked, all := int64(0), totalGPUs(nodes)
	for i := 0; i < len(pods) && asked < all; i++ {
		p := &pods[i]
		if asked+p.GPUs > all || !slices.ContainsFunc(nodes, func(n Size) bool { return n.holds(p.Size) }) {
			continue
		}
		asked += p.GPUs
		if p.GPUs > 1 {
			s.Multi++
		}
		needs, err := p.resources()
		if err == nil {
			err = c.launchers[0].Submit(launcher.Task{Task: sleeper(fmt.Sprint("pod", i), i, forever, needs)})
		}
		if err = errors.Join(err, c.advance(c.now()+gap)); err != nil {
			return s, fmt.Errorf("pod %d: %w", i, err)
		}
	}
	err = c.advance(c.now() + 5*time.Minute)
	for _, p := range c.processes() {
		gpus := pods[jobOf(p.Task)].GPUs
		s.Held += float64(gpus) / float64(all)
		if gpus > 1 {
			s.MultiPlaced++
		}
	}
	return s, err
}
