package main

import (
	"context"
	"errors"
	"flag"
	"runtime"
	"time"

	"github.com/meros-project/meros/internal/bench/sched"
)

// busyBenchmark measures preemption in a large cluster that has more work than room, and
// fragmentation in a small one at half load.
func busyBenchmark() benchmark {
	return benchmark{name: "sched/busy", what: "a large, overloaded cluster in the simulator: the master's longest step, waits within guarantees, lost work",
		goals: []goal{{key: "step_max_ms", limit: 500, most: true}, {key: "wait_p99_s", limit: 70, most: true}, {key: "broken", most: true},
			{key: "whole_slave_wait_s", limit: 1, most: true}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			slaves := fs.Int("slaves", 2000, "slaves of 16 cpus")
			roles := fs.Int("roles", 60, "roles with work, half of which have guarantees")
			minutes := fs.Int("minutes", 10, "minutes to play")
			seed := fs.Uint64("seed", 1, "of the workload; with a multiple of 3, borrowers use only the newest slaves")
			return func(ctx context.Context, r *report) error {
				err := errors.Join(within("slaves", *slaves, 20, 50_000), within("roles", *roles, 4, 2000), within("minutes", *minutes, 2, 1440))
				if err != nil {
					return err
				}

				wait, err := sched.WholeSlaveWait(ctx, *seed, 0.5)
				if err != nil {
					return err
				}
				r.set("whole_slave_wait_s", wait.Seconds())

				return runBusyDay(ctx, r, sched.GenerateDay(*seed, *slaves, *roles, time.Duration(*minutes)*time.Minute))
			}
		}}
}

func runBusyDay(ctx context.Context, r *report, day *sched.Day) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	began := time.Now()
	s, err := sched.PlayDay(ctx, day, func() time.Duration {
		if used, ok := threadCPU(); ok {
			return used
		}
		return time.Since(began)
	})
	if err != nil {
		return err
	}

	r.print("%d tasks started, %d jobs arrived within a guarantee, and %d planned starts were kept", s.Tasks, len(s.Waits), s.Promised)
	for _, breach := range s.Broken {
		r.print("%s", breach)
	}
	var wait time.Duration
	if len(s.Waits) > 0 {
		wait = s.Waits[len(s.Waits)*99/100]
	}
	r.set("step_max_ms", 1000*s.LongestStep.Seconds())
	r.set("master_cpu_s", s.MasterTime.Seconds())
	r.set("wait_p99_s", wait.Seconds())
	r.set("kills", float64(s.Kills))
	r.set("lost", s.Lost)
	r.set("utilization", s.Utilization)
	r.set("broken", float64(len(s.Broken)))
	return nil
}
