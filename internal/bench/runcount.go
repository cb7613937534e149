package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/testutil/proc"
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
	dir, err := os.MkdirTemp("", "mb")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := os.Chmod(dir, 0o711); err != nil { // a slave that is root runs tasks as another user
		return err
	}
	if program == "" {
		program = filepath.Join(dir, "meros")
		if err := testenv.BuildMeros(ctx, program); err != nil {
			return err
		}
	}
	address, stop, err := startDev(ctx, program, dir, room, flags)
	if err != nil {
		return err
	}
	defer stop()
	return f(func(command string, args ...string) (time.Duration, error) {
		began := time.Now()
		out, err := exec.CommandContext(ctx, program, slices.Concat(strings.Fields(command), []string{"--master", address}, args)...).CombinedOutput()
		if err != nil {
			return 0, fmt.Errorf("meros %s: %w: %s", command, err, out)
		}
		return time.Since(began), nil
	})
}

// startDev returns once the master listens.
func startDev(ctx context.Context, program, dir string, room int, flags []string) (address string, stop func(), err error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0") // only to find a free port
	if err != nil {
		return "", nil, err
	}
	address = ln.Addr().String()
	_ = ln.Close()
	var log tail
	dev := exec.Command(program, "dev", "--listen", address, "--slave-listen", "127.0.0.1:0", "--marathon", "none", "--chronos", "none",
		"--work-dir", filepath.Join(dir, "dev"), "--resources", fmt.Sprintf("cpus:%d;mem:%d", room, 32*room))
	dev.Args = append(dev.Args, flags...)
	dev.Env, dev.Stderr = append(os.Environ(), "MEROS_DISCOVERY=off"), &log // leave the host's firewall alone
	p, err := proc.Start(dev, "")
	if err != nil {
		return "", nil, err
	}
	stop = func() {
		_ = p.Signal(os.Interrupt)
		p.Wait()
	}
	for {
		if conn, err := net.Dial("tcp", address); err == nil {
			return address, stop, conn.Close()
		}
		select {
		case <-p.Done():
			return "", nil, fmt.Errorf("meros dev has ended (%v): %s", p.Wait(), log.String())
		case <-ctx.Done():
			stop()
			return "", nil, ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
}
