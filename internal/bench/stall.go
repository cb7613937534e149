package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/stall"
)

func stallBenchmark() benchmark {
	return benchmark{
		name: "e2e/stall",
		what: "how long work stands still after each kind of fault, and false alarms on a busy machine",
		goals: []goal{{stall.DeadCalls, true, 20}, {stall.DeadMarathon, true, 25}, {stall.StopGap, true, 0.5}, {stall.KillGap, true, 2},
			{stall.PauseGap, true, 5}, {stall.SilentGap, true, 6.5}, {stall.Restart, true, 1}, {stall.BadSlaveFailed, true, 0}, {stall.FalseAlarms, true, 0}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			all := slices.DeleteFunc(stall.Rows(), func(row string) bool { return row == "cut" || row == "link" }) // loopback cannot be cut
			rows := fs.String("rows", strings.Join(all, ","), "the faults to inject, with commas; the goals of the others count as not met")
			busy := fs.Duration("busy", 5*time.Minute, "how long the row busy runs a busy loop on every core")
			return func(ctx context.Context, r *report) error {
				chosen := strings.Split(*rows, ",")
				for i, row := range chosen {
					if !slices.Contains(all, row) || slices.Contains(chosen[:i], row) {
						return &badFlag{fmt.Sprintf("-rows has %.60q (allowed: %s, each once)", row, strings.Join(all, ", "))}
					}
				}
				if *busy <= 0 {
					return &badFlag{fmt.Sprintf("-busy is %v (allowed: more than zero)", *busy)}
				}
				return runStall(ctx, r, chosen, *busy)
			}
		},
	}
}

// runStall runs each row on a cluster of its own: real processes on loopback, with default timeouts.
func runStall(ctx context.Context, r *report, rows []string, busy time.Duration) (err error) {
	cfg := stall.Config{Busy: busy}
	if r.verbose {
		cfg.Log = os.Stderr
	}
	addresses, err := harness.Addresses(stall.Nodes)
	if err != nil {
		return err
	}
	copy(cfg.Addresses[:], addresses)
	for _, row := range rows {
		cfg.Printf = func(format string, args ...any) { r.say(row+": "+format, args...) }
		err := harness.With(func(base *harness.Cluster) error {
			figures, err := stall.Run(ctx, base, cfg, row)
			for _, f := range figures {
				r.say("%s: %s=%s", row, f.Key, number(f.Value))
				r.set(f.Key, f.Value)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
