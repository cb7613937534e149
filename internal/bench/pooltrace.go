package main

import (
	"cmp"
	"context"
	"flag"
	"time"

	"github.com/meros-project/meros/internal/bench/sched"
)

// poolBenchmark compares a pool with adding a machine for each waiting task.
func poolBenchmark() benchmark {
	return benchmark{name: "pool/trace", what: "a pool in the simulator with boots of 60 s, against a machine for each waiting task that stays for 10 idle minutes",
		goals: []goal{{key: "hours_ratio", most: true, limit: 0.9}, {key: "wait_ratio", most: true, limit: 1}, {key: "killed", most: true},
			{key: "leaked", most: true}, {key: "unfinished", most: true}, {key: "first_call_s", most: true, limit: 3}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			trace := fs.String("trace", "", "a file in the Standard Workload Format (default: generated bursts)")
			from := fs.Int("from", 0, "jobs of the file to skip")
			count := fs.Int("jobs", 300, "jobs of the file to play")
			bursts := fs.Int("bursts", 24, "bursts to generate")
			seed := fs.Uint64("seed", 1, "of the bursts")
			idle := fs.Duration("idle", 0, "the pool's idle time (default: none, so that it has spare machines)")
			return func(ctx context.Context, r *report) error {
				if err := cmp.Or(within("bursts", *bursts, 1, 1000), within("from", *from, 0, maxGenerated), within("jobs", *count, 1, maxGenerated)); err != nil {
					return err
				}
				jobs := sched.GenerateBursts(*seed, *bursts)
				if *trace != "" {
					all, err := parseFile("trace", *trace, sched.ParseSWF)
					if err != nil {
						return err
					}
					if jobs, err = sched.Window(all, *from, *count); err != nil {
						return &badFlag{err.Error()}
					}
				}
				ours, err := sched.PlayPool(ctx, jobs, *idle, sched.Pool)
				if err != nil {
					return err
				}
				base, err := sched.PlayPool(ctx, jobs, 0, sched.PerTask)
				if err != nil {
					return err
				}
				packed, err := sched.PlayPool(ctx, jobs, 0, sched.PerCPU)
				if err != nil {
					return err
				}
				const line = "%s: %d machines, %.1f hours, mean wait %v"
				r.print(line, "pool", ours.Machines, ours.Hours, ours.MeanWait.Round(100*time.Millisecond))
				r.print(line, "baseline", base.Machines, base.Hours, base.MeanWait.Round(100*time.Millisecond))
				r.print(line, "baseline that packs", packed.Machines, packed.Hours, packed.MeanWait.Round(100*time.Millisecond))
				r.set("hours_ratio", ours.Hours/base.Hours)
				r.set("wait_ratio", float64(ours.MeanWait)/float64(base.MeanWait))
				r.set("packed_hours_ratio", ours.Hours/packed.Hours)
				r.set("packed_wait_ratio", float64(ours.MeanWait)/float64(packed.MeanWait))
				r.set("killed", float64(ours.Killed))
				r.set("leaked", float64(ours.Leaked))
				r.set("unfinished", float64(ours.Unfinished+base.Unfinished+packed.Unfinished))
				r.set("first_call_s", ours.FirstCall.Seconds())
				return nil
			}
		}}
}
