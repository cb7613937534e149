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
		goals: []goal{{key: "never_started", most: true}, {key: "promises_missed", most: true}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			trace := fs.String("trace", "", "a file in the Standard Workload Format (default: a generated workload)")
			from := fs.Int("from", 0, "jobs to skip")
			jobs := fs.Int("jobs", 1000, "jobs in a window")
			windows := fs.Int("windows", 1, "consecutive windows; with several, geometric means are judged too")
			tenants := fs.Int("tenants", 1, "launchers, each in its own role, to which the users or else the jobs are dealt in turn")
			cpus := fs.Int("cpus", sched.ClusterCPUs, "cpus of the cluster")
			noLimits := fs.Bool("no-limits", false, "submit the jobs without time limits; EASY still knows them")
			noYield := fs.Bool("no-yield", false, "plans do not yield to small jobs, as with --max-yield 1ns")
			return func(ctx context.Context, r *report) error {
				for _, err := range []error{within("from", *from, 0, maxGenerated), within("jobs", *jobs, 1, maxGenerated),
					within("windows", *windows, 1, maxGenerated/max(*jobs, 1)), within("tenants", *tenants, 1, maxTenants),
					within("cpus", *cpus, 1, sched.ClusterCPUs)} {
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
				return runTrace(ctx, r, split, *from, sched.Setting{CPUs: *cpus, Tenants: *tenants, NoLimits: *noLimits, NoYield: *noYield})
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

// traceGoals returns the targets for a model workload, and for a real log with and without its limits.
func traceGoals(fromLog, noLimits, several bool) []goal {
	atMost := func(key string, limit float64) goal { return goal{key: key, most: true, limit: limit} }
	each := []goal{{key: "utilization_vs_easy", limit: 0.95}}
	var means []goal
	switch {
	case noLimits:
		means = []goal{atMost("longest_wait_vs_easy_geomean", 2), atMost("slowdown_vs_easy_geomean", 1.1)}
	case fromLog:
		each = nil // single windows vary widely
		means = []goal{atMost("slowdown_vs_easy_geomean", 0.65), atMost("longest_wait_vs_easy_geomean", 1.3),
			atMost("large_wait_vs_easy_geomean", 1.15), {key: "utilization_vs_easy_geomean", limit: 0.97}}
	default:
		each = []goal{{key: "utilization_vs_easy", limit: 0.92}, atMost("slowdown_vs_easy", 1.5), atMost("large_wait_vs_easy", 1.5)}
		means = []goal{atMost("slowdown_vs_easy_geomean", 0.8)}
	}
	if several {
		return append(each, means...)
	}
	return each
}

func runTrace(ctx context.Context, r *report, windows [][]sched.Job, from int, s sched.Setting) error {
	never, utilization := 0, math.Inf(1)
	var slowdown, largeWait, longest, slowdownLogs, longestLogs, largeWaitLogs, utilizationLogs float64
	missed := 0
	for i, jobs := range windows {
		c, err := sched.Compare(ctx, jobs, s)
		if err != nil {
			return err
		}
		r.print("from %d: never started %d, utilization %.3f (%.2f of EASY), slowdown %.1f (%.2f), wait of large jobs %v (%.2f), longest wait %v (%.2f)",
			from+i*len(jobs), c.Meros.NeverStarted, c.Meros.Utilization, c.Utilization(), c.Meros.Slowdown, c.Slowdown(),
			c.Meros.LargeWait.Round(time.Second), c.LargeWait(), c.Meros.LongestWait.Round(time.Second), c.LongestWait())
		never += c.Meros.NeverStarted
		missed += c.PromisesMissed
		largeWaitLogs += math.Log(c.LargeWait())
		utilizationLogs += math.Log(c.Utilization())
		utilization, slowdown = min(utilization, c.Utilization()), max(slowdown, c.Slowdown())
		largeWait, longest = max(largeWait, c.LargeWait()), max(longest, c.LongestWait())
		slowdownLogs, longestLogs = slowdownLogs+math.Log(c.Slowdown()), longestLogs+math.Log(c.LongestWait())
	}
	r.set("never_started", float64(never))
	r.set("promises_missed", float64(missed))
	r.set("utilization_vs_easy", utilization)
	r.set("slowdown_vs_easy", slowdown)
	r.set("large_wait_vs_easy", largeWait)
	r.set("longest_wait_vs_easy", longest)
	if len(windows) > 1 {
		r.set("utilization_vs_easy_geomean", math.Exp(utilizationLogs/float64(len(windows))))
		r.set("large_wait_vs_easy_geomean", math.Exp(largeWaitLogs/float64(len(windows))))
		r.set("slowdown_vs_easy_geomean", math.Exp(slowdownLogs/float64(len(windows))))
		r.set("longest_wait_vs_easy_geomean", math.Exp(longestLogs/float64(len(windows))))
	}
	fromLog := slices.ContainsFunc(windows[0], func(j sched.Job) bool { return j.Limit > 0 })
	r.goals = append(slices.Clip(r.goals), traceGoals(fromLog, s.NoLimits, len(windows) > 1)...)
	return nil
}
