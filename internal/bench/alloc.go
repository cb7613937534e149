package main

import (
	"context"
	"flag"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/bench/workload"
)

// allocBenchmarks are those of the allocator alone that have goals. The other workloads are Go
// benchmarks in package workload, which need -tags integration.
func allocBenchmarks() []benchmark {
	return []benchmark{declineBenchmark(), noopBenchmark(), quotaBenchmark(), mixedBenchmark(), reviveBenchmark(), curveBenchmark()}
}

// sizeFlags are -slaves, -frameworks and -rounds; those that a workload has no use for are not declared.
type sizeFlags struct {
	workload.Size
	cut time.Duration
}

func (s *sizeFlags) declare(fs *flag.FlagSet, full workload.Size) {
	s.Size = full
	if full.Slaves > 0 {
		fs.IntVar(&s.Slaves, "slaves", full.Slaves, "slaves")
	}
	if full.Frameworks > 0 {
		fs.IntVar(&s.Frameworks, "frameworks", full.Frameworks, "frameworks, or roles where each role has its own")
	}
	if full.Rounds > 0 {
		fs.IntVar(&s.Rounds, "rounds", full.Rounds, "rounds that are timed")
	}
	fs.DurationVar(&s.cut, "cut", 30*time.Second, "how long one phase of the plain allocator may take; one that takes longer is given up")
}

func (s *sizeFlags) check(full workload.Size) error {
	for _, f := range []struct {
		name        string
		value, full int
	}{{"slaves", s.Slaves, full.Slaves}, {"frameworks", s.Frameworks, full.Frameworks}, {"rounds", s.Rounds, full.Rounds}} {
		if f.full > 0 {
			if err := atLeast(f.name, f.value, 1); err != nil {
				return err
			}
		}
	}
	if s.cut <= 0 {
		return &badFlag{fmt.Sprintf("-cut is %s (allowed: above 0)", s.cut)}
	}
	return nil
}

// allocBenchmark makes a benchmark out of what runs it. The size is that of the first workload.
func allocBenchmark(name, what string, goals []goal, full workload.Size, run func(context.Context, *report, *sizeFlags) error) benchmark {
	return benchmark{name: name, what: what, goals: goals, flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
		s := new(sizeFlags)
		s.declare(fs, full)
		return func(ctx context.Context, r *report) error {
			if err := s.check(full); err != nil {
				return err
			}
			return run(ctx, r, s)
		}
	}}
}
