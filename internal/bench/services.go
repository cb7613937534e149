package main

import (
	"context"
	"flag"
	"time"
)

func servicesBenchmark() benchmark {
	return benchmark{
		name: "services/roll",
		what: "requests through a name during upgrades, a failing upgrade, a drain and a master failover, on three slaves in network namespaces; needs root",
		goals: []goal{{key: "requests", limit: 50_000}, {key: "failed", most: true}, {key: "propagate_ms", most: true, limit: 500},
			{key: "vs_direct", limit: 0.9}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o rollOptions
			fs.IntVar(&o.upgrades, "upgrades", 10, "upgrades that succeed")
			fs.IntVar(&o.requests, "requests", 50_000, "the load goes on until it has sent this many")
			fs.IntVar(&o.changes, "changes", 100, "changes of health whose propagation is timed")
			fs.DurationVar(&o.compare, "compare", 3*time.Second, "length of each run that compares throughput")
			fs.BoolVar(&o.private, "private", false, "make the apps private to their tenant, and compare throughput with that of open apps")
			return o.run
		},
	}
}

type rollOptions struct {
	upgrades, requests, changes int
	compare                     time.Duration
	private                     bool
}
