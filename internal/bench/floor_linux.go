package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/slurmcluster"
)

// floorBenchmarks set starts beside the least that the same machine needs for them.
func floorBenchmarks() []benchmark {
	flags := func(run func(*floorOptions, context.Context, *report) error) func(*flag.FlagSet) func(context.Context, *report) error {
		return func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o floorOptions
			fs.StringVar(&o.program, "meros", "", "the program to measure; by default it is built from this module")
			fs.IntVar(&o.tasks, "tasks", 1000, "members of each array of slave/floor")
			fs.IntVar(&o.calls, "calls", 20, "commands in each round of cli/start")
			fs.IntVar(&o.rounds, "rounds", 3, "pairs of runs for each ratio, which is the median")
			return func(ctx context.Context, r *report) error { return o.prepare(ctx, r, run) }
		}
	}
	return append([]benchmark{{
		name:  "slave/floor",
		what:  "an array of `true` with the isolator process against xargs, and confined against bubblewrap under xargs; needs root and bubblewrap",
		goals: []goal{{key: "vs_xargs", limit: 0.5}, {key: "vs_bubblewrap", limit: 0.7}},
		flags: flags((*floorOptions).arrays),
	}, {
		name:  "cli/start",
		what:  "`meros version` against `true`; `meros run -- true`, also confined, against `srun` on a real Slurm; needs root and Slurm",
		goals: []goal{{key: "version_vs_true", most: true, limit: 10}, {key: "run_vs_srun", most: true, limit: 0.4}, {key: "confined_vs_srun", most: true, limit: 0.5}},
		flags: flags((*floorOptions).commands),
	}, startCostBenchmark(), pipeBenchmark()}, commandBenchmarks()...)
}

type floorOptions struct {
	program              string
	tasks, calls, rounds int
}

const floorParallel = 16

var unconfined = []string{"--isolation", "process"}

func (o *floorOptions) prepare(ctx context.Context, r *report, run func(*floorOptions, context.Context, *report) error) error {
	if err := errors.Join(atLeast("tasks", o.tasks, 1), atLeast("calls", o.calls, 1), atLeast("rounds", o.rounds, 1)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	if o.program == "" {
		dir, err := os.MkdirTemp("", "mb")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		o.program = filepath.Join(dir, "meros")
		if err := harness.BuildMeros(ctx, o.program); err != nil {
			return err
		}
	}
	return run(o, ctx, r)
}

// A timedRun does something once and returns how long it took.
type timedRun func() (time.Duration, error)

func timeProgram(ctx context.Context, program string, args ...string) timedRun {
	return func() (time.Duration, error) {
		began := time.Now()
		if out, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
			return 0, fmt.Errorf("%s: %w: %s", program, err, out)
		}
		return time.Since(began), nil
	}
}

// alternate runs ours and floor in turn, and returns the median times and the median of ours over floor.
// The first turn does not count, so that nothing is done for the first time.
func alternate(turns int, ours, floor timedRun) (oursTook, floorTook time.Duration, ratio float64, err error) {
	var as, bs []time.Duration
	var ratios []float64
	for range turns + 1 {
		a, errA := ours()
		b, errB := floor()
		if err := errors.Join(errA, errB); err != nil {
			return 0, 0, 0, err
		}
		as, bs, ratios = append(as, a), append(bs, b), append(ratios, a.Seconds()/b.Seconds())
	}
	return median(as[1:]), median(bs[1:]), median(ratios[1:]), nil
}

func (o *floorOptions) arrays(ctx context.Context, r *report) error {
	for _, row := range []struct {
		ours, floor, command string
		flags                []string
	}{
		{"process", "xargs", "/bin/true", unconfined},
		{"confined", "bubblewrap", "bwrap --unshare-pid --unshare-ipc --ro-bind / / --proc /proc --dev /dev --tmpfs /tmp /bin/true", nil},
	} {
		err := withDev(ctx, o.program, floorParallel, func(meros devCommand) error {
			ours, floor, ratio, err := alternate(o.rounds, func() (time.Duration, error) {
				return meros("submit", "--cpus", "1", "--mem", "32", "--array", "1-"+strconv.Itoa(o.tasks), "--wait", "--", "/bin/true")
			}, timeProgram(ctx, "sh", "-c", fmt.Sprintf("seq %d | xargs -n1 -P%d %s", o.tasks, floorParallel, row.command)))
			r.set(row.ours+"_per_s", float64(o.tasks)/ours.Seconds())
			r.set(row.floor+"_per_s", float64(o.tasks)/floor.Seconds())
			r.set("vs_"+row.floor, 1/ratio)
			return err
		}, row.flags...)
		if err != nil {
			return err
		}
	}
	return nil
}

func (o *floorOptions) commands(ctx context.Context, r *report) (err error) {
	version, floor, ratio, err := alternate(o.rounds*o.calls, timeProgram(ctx, o.program, "version"), timeProgram(ctx, "/bin/true"))
	if err != nil {
		return err
	}
	r.set("version_ms", milliseconds(version))
	r.set("true_ms", milliseconds(floor))
	r.set("version_vs_true", ratio)
	base, err := harness.Open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, base.Remove()) }()
	slurm, err := slurmcluster.StartSlurm(ctx, base, "")
	if err != nil {
		return err
	}
	srun := func() (time.Duration, error) { return timeLines(ctx, slurm, "srun true", 0) }
	for _, row := range []struct {
		key   string
		flags []string
	}{{"run", unconfined}, {"confined", nil}} {
		err := withDev(ctx, o.program, floorParallel, func(meros devCommand) error {
			ours, floor, ratio, err := alternate(o.rounds*o.calls, func() (time.Duration, error) {
				return meros("run", "--cpus", "1", "--mem", "32", "--", "true")
			}, srun)
			r.set(row.key+"_ms", milliseconds(ours))
			r.set(row.key+"_srun_ms", milliseconds(floor))
			r.set(row.key+"_vs_srun", ratio)
			return err
		}, row.flags...)
		if err != nil {
			return err
		}
	}
	return nil
}
