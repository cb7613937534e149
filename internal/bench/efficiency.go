package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/bench/efficiency"
)

// efficiencyVariable makes the process a child that measures, with so many jobs in each array.
const efficiencyVariable = "MEROS_BENCH_EFFICIENCY"

// An efficiencyRow has the figures of one load.
type efficiencyRow struct {
	Name        string
	Shares      []float64 // for each of jobLengths
	IdleCommits float64
}

var jobLengths = []time.Duration{10 * time.Millisecond, 100 * time.Millisecond, time.Second}

func efficiencyBenchmark() benchmark {
	return benchmark{
		name: "jobs/efficiency",
		what: "the share of the slots' time that short jobs get with slow disks, and the log commits for which a slot idles between jobs",
		goals: []goal{
			{key: "busy_commits", most: true, limit: efficiency.MaxIdleCommits},
			{key: "capped_commits", most: true, limit: efficiency.MaxIdleCommits},
		},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			jobs := fs.Int("jobs", 640, "jobs that are measured in each array")
			return func(ctx context.Context, r *report) error { return runEfficiency(ctx, r, *jobs) }
		},
	}
}

func runEfficiency(ctx context.Context, r *report, jobs int) error {
	if err := within("jobs", jobs, 1, 2000); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}

	child := exec.CommandContext(ctx, self, "-test.timeout=10m")
	child.Env = append(os.Environ(), fmt.Sprint(efficiencyVariable, "=", jobs))
	child.Stderr = r.progress
	output, err := child.Output()
	if err != nil {
		return fmt.Errorf("measure in virtual time: %w\n%s", err, output)
	}
	var rows []efficiencyRow
	if err := json.NewDecoder(bytes.NewReader(output)).Decode(&rows); err != nil { // "PASS" follows
		return fmt.Errorf("read the figures in %.200q: %w", output, err)
	}

	for _, row := range rows {
		for i, length := range jobLengths {
			r.set(fmt.Sprintf("%s_%v_percent", row.Name, length), 100*row.Shares[i])
		}
		r.set(row.Name+"_commits", row.IdleCommits)
	}
	return nil
}

// efficiencyMain prints the rows as JSON, and ends the process. Only a test can have virtual time, so
// it runs as one.
func efficiencyMain() {
	testing.Main(regexp.MatchString, []testing.InternalTest{{Name: "Efficiency", F: printEfficiency}}, nil, nil)
}

func printEfficiency(t *testing.T) {
	jobs, err := strconv.Atoi(os.Getenv(efficiencyVariable))
	require.NoError(t, err)

	measure := func(name string, load efficiency.Load) efficiencyRow {
		row := efficiencyRow{Name: name, IdleCommits: efficiency.IdleCommits(t, load)}
		for _, length := range jobLengths {
			row.Shares = append(row.Shares, efficiency.Share(t, load, length))
		}
		return row
	}
	require.NoError(t, json.NewEncoder(os.Stdout).Encode([]efficiencyRow{
		measure("alone", efficiency.Load{Jobs: jobs}),
		measure("busy", efficiency.Load{Jobs: jobs, Submitters: true}),
		measure("capped", efficiency.Load{Jobs: jobs, Submitters: true, Capped: true}),
	}))
}
