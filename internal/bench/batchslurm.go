package main

import (
	"context"
	"flag"
)

func slurmBenchmark() benchmark {
	return benchmark{
		name:  "batch/slurm",
		what:  "`sbatch` calls one after another, against a real Slurm; `squeue` with many jobs; needs root and Slurm",
		goals: []goal{{key: "squeue_ms", most: true, limit: 300}, {key: "sbatch_vs_slurm", most: true, limit: 1}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o slurmOptions
			fs.IntVar(&o.calls, "calls", 300, "calls of sbatch in each round")
			fs.IntVar(&o.rounds, "rounds", 3, "pairs of runs for the ratio, which is the median")
			fs.IntVar(&o.jobs, "jobs", 10_000, "jobs that squeue lists, with those of the rounds")
			return o.run
		},
	}
}

type slurmOptions struct{ calls, rounds, jobs int }
