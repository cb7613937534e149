package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/bench/sched"
)

// maxGenerated bounds a generated workload, and maxTenants the launchers that share it.
const (
	maxGenerated = 1_000_000
	maxTenants   = 1000
)

// traceBenchmark compares the cluster's schedule of parallel jobs with that of EASY backfilling.
func traceBenchmark() benchmark {
	return benchmark{name: "sched/trace", what: "parallel jobs through the launcher in the simulator, against EASY backfilling; the worst window counts",
		goals: []goal{{key: "never_started", most: true}, {key: "utilization_vs_easy", limit: 0.92},
			{key: "slowdown_vs_easy", most: true, limit: 1.5}, {key: "large_wait_vs_easy", most: true, limit: 1.5}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			trace := fs.String("trace", "", "a file in the Standard Workload Format (default: a generated workload)")
			from := fs.Int("from", 0, "jobs to skip")
			jobs := fs.Int("jobs", 1000, "jobs in a window")
			windows := fs.Int("windows", 1, "consecutive windows; with several, the geometric mean of slowdown_vs_easy must be at most 0.8")
			tenants := fs.Int("tenants", 1, "launchers, each in its own role, to which the jobs are dealt in turn")
			return func(ctx context.Context, r *report) error {
				for _, err := range []error{within("from", *from, 0, maxGenerated), within("jobs", *jobs, 1, maxGenerated),
					within("windows", *windows, 1, maxGenerated/max(*jobs, 1)), within("tenants", *tenants, 1, maxTenants)} {
					if err != nil {
						return err
					}
				}
				var all []sched.Job
				var err error
				if *trace == "" {
					all = sched.GenerateJobs(1, *from+*windows**jobs)
				} else if all, err = parseFile("trace", *trace, sched.ParseSWF); err != nil {
					return err
				}
				split := make([][]sched.Job, *windows)
				for i := range split {
					if split[i], err = sched.Window(all, *from+i**jobs, *jobs); err != nil {
						return &badFlag{err.Error()}
					}
				}
				return runTrace(ctx, r, split, *from, *tenants)
			}
		}}
}

// parseFile parses the file that a flag names.
func parseFile[T any](flag, name string, parse func(io.Reader) (T, error)) (parsed T, err error) {
	f, err := os.Open(name)
	if err == nil {
		parsed, err = parse(f)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		return parsed, &badFlag{fmt.Sprintf("-%s %q: %v", flag, name, err)}
	}
	return parsed, nil
}

func runTrace(ctx context.Context, r *report, windows [][]sched.Job, from, tenants int) error {
	never, utilization, slowdown, largeWait, logSum := 0, math.Inf(1), 0.0, 0.0, 0.0
	for i, jobs := range windows {
		c, err := sched.Compare(ctx, jobs, tenants)
		if err != nil {
			return err
		}
		r.print("from %d: never started %d, utilization %.3f (%.2f of EASY), slowdown %.1f (%.2f), wait of large jobs %v (%.2f)",
			from+i*len(jobs), c.Meros.NeverStarted, c.Meros.Utilization, c.Utilization(), c.Meros.Slowdown, c.Slowdown(),
			c.Meros.LargeWait.Round(time.Second), c.LargeWait())
		never += c.Meros.NeverStarted
		utilization, slowdown, largeWait = min(utilization, c.Utilization()), max(slowdown, c.Slowdown()), max(largeWait, c.LargeWait())
		logSum += math.Log(c.Slowdown())
	}
	r.set("never_started", float64(never))
	r.set("utilization_vs_easy", utilization)
	r.set("slowdown_vs_easy", slowdown)
	r.set("large_wait_vs_easy", largeWait)
	if len(windows) > 1 {
		r.set("slowdown_vs_easy_geomean", math.Exp(logSum/float64(len(windows))))
		r.goals = append(slices.Clip(r.goals), goal{key: "slowdown_vs_easy_geomean", most: true, limit: 0.8})
	}
	return nil
}
