package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// runCountBenchmark measures starts as a user of the command sees them.
func runCountBenchmark() benchmark {
	return benchmark{
		name: "e2e/run",
		what: "tasks a second of `meros run --count N -- true` against `meros dev`, from the command's start to its exit",
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o runCountOptions
			fs.StringVar(&o.program, "meros", "", "the program to measure; by default it is built from this module")
			fs.IntVar(&o.count, "count", 300, "copies in each run")
			fs.IntVar(&o.rounds, "rounds", 5, "runs, one after the other on the same cluster")
			return o.run
		},
	}
}

type runCountOptions struct {
	program       string
	count, rounds int
}

func (o *runCountOptions) run(ctx context.Context, r *report) error {
	if err := errors.Join(atLeast("count", o.count, 1), atLeast("rounds", o.rounds, 1)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	return withDev(ctx, o.program, o.count, func(meros devCommand) error { return o.measure(r, meros) })
}

func (o *runCountOptions) measure(r *report, meros devCommand) error {
	run := func(count int) (time.Duration, error) {
		return meros("run", "--cpus", "0.1", "--mem", "32", "--count", strconv.Itoa(count), "--", "true")
	}
	if _, err := run(1); err != nil { // it waits for the slave
		return err
	}
	var rates []float64
	for range o.rounds {
		took, err := run(o.count)
		if err != nil {
			return err
		}
		rates = append(rates, float64(o.count)/took.Seconds())
	}
	r.say("tasks a second in each run: %.0f", rates)
	r.set("tasks_per_s", median(rates))
	r.set("slowest_per_s", slices.Min(rates))
	r.set("fastest_per_s", slices.Max(rates))
	return nil
}

// A devCommand runs a command such as "batch cancel" against `meros dev`, and returns how long it took.
type devCommand func(command string, args ...string) (time.Duration, error)

// withDev calls f while `meros dev` runs with room for so many tasks. Without a program it builds one.
func withDev(ctx context.Context, program string, room int, f func(devCommand) error, flags ...string) error {
	return harness.With(func(c *harness.Cluster) error {
		if program == "" {
			program = c.Path("meros")
			if err := harness.BuildMeros(ctx, program); err != nil {
				return err
			}
		}
		addresses, err := harness.Addresses(1)
		if err != nil {
			return err
		}
		cmd := exec.Command(program, "dev", "--listen", addresses[0], "--slave-listen", "127.0.0.1:0", "--marathon", "none", "--chronos", "none",
			"--work-dir", c.Path("dev"), "--resources", fmt.Sprintf("cpus:%d;mem:%d", room, 32*room))
		cmd.Args = append(cmd.Args, flags...)
		cmd.Env = append(os.Environ(), "MEROS_DISCOVERY=off") // leave the host's firewall alone
		dev, err := c.Start("dev", harness.Local, cmd)
		if err != nil {
			return err
		}
		defer dev.Wait()
		defer dev.Signal(os.Interrupt)
		if err := awaitListener(ctx, addresses[0]); err != nil {
			return err
		}
		return f(func(command string, args ...string) (time.Duration, error) {
			began := time.Now()
			args = slices.Concat(strings.Fields(command), []string{"--master", addresses[0]}, args)
			_, err := harness.Output(harness.Local, exec.CommandContext(ctx, program, args...))
			return time.Since(began), err
		})
	})
}

func awaitListener(ctx context.Context, address string) error {
	return harness.Poll{Timeout: testenv.Timeout, Pause: 20 * time.Millisecond}.Until(ctx, "the master listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
}
