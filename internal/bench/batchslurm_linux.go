package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/slurmcluster"
)

// fillsNode submits a job that takes the whole node, so that one runs and the others queue.
var fillsNode = fmt.Sprintf("sbatch -c %d --wrap 'sleep 3600'", slurmcluster.CPUs)

func (o *slurmOptions) run(ctx context.Context, r *report) (err error) {
	err = errors.Join(within("calls", o.calls, 1, 1000), within("rounds", o.rounds, 1, 9), atLeast("jobs", o.jobs, o.rounds*o.calls+1))
	if err != nil {
		return err
	}
	base, err := harness.Open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, base.Remove()) }()
	meros, err := slurmcluster.StartMeros(ctx, base, 1, "batch")
	if err != nil {
		return err
	}
	if err := o.compareSbatch(ctx, r, meros); err != nil {
		return err
	}
	r.say("filling the queue")
	fill := fmt.Sprintf("seq %d | xargs -P 8 -I{} %s >/dev/null", o.jobs-o.rounds*o.calls-1, fillsNode)
	if _, err := meros.Shell(ctx, "", fill); err != nil {
		return err
	}
	var times []time.Duration
	for range 9 {
		took, err := timeLines(ctx, meros, "squeue", o.jobs+1)
		if err != nil {
			return err
		}
		times = append(times, took)
	}
	r.set("squeue_ms", milliseconds(median(times)))
	return nil
}

func (o *slurmOptions) compareSbatch(ctx context.Context, r *report, meros *slurmcluster.Cluster) (err error) {
	base, err := harness.Open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, base.Remove()) }()
	slurm, err := slurmcluster.StartSlurm(ctx, base, "")
	if err != nil {
		return err
	}
	clusters := []*slurmcluster.Cluster{meros, slurm}
	for _, c := range clusters {
		if _, err := c.Shell(ctx, "", fillsNode); err != nil { // so that nothing is done for the first time
			return err
		}
	}
	var times [2][]time.Duration
	var ratios []float64
	for round := range o.rounds {
		for i, c := range clusters {
			took, err := timeLines(ctx, c, fmt.Sprintf("for i in {1..%d}; do %s; done", o.calls, fillsNode), o.calls)
			if err != nil {
				return err
			}
			times[i] = append(times[i], took)
		}
		ratios = append(ratios, times[0][round].Seconds()/times[1][round].Seconds())
	}
	r.say("each round on Meros: %v; on Slurm: %v", times[0], times[1])
	r.set("sbatch_ms", milliseconds(median(times[0])))
	r.set("slurm_sbatch_ms", milliseconds(median(times[1])))
	r.set("sbatch_vs_slurm", median(ratios))
	return nil
}

// timeLines times a command that must print so many lines. The shell times it, to leave out its own start.
func timeLines(ctx context.Context, c *slurmcluster.Cluster, command string, want int) (time.Duration, error) {
	out, err := c.Shell(ctx, "", `began=$EPOCHREALTIME; `+command+` >lines; echo $began $EPOCHREALTIME $(wc -l <lines)`)
	if err != nil {
		return 0, err
	}
	var began, ended float64
	var lines int
	if _, err := fmt.Sscan(out, &began, &ended, &lines); err != nil || lines != want {
		return 0, fmt.Errorf("%s: want two times and %d lines, got %q", command, want, out)
	}
	return time.Duration((ended - began) * float64(time.Second)), nil
}
