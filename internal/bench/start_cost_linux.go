package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/testutil/harness"
)

// startCostBenchmark compares the processor time of confined starts, in alternating arrays.
func startCostBenchmark() benchmark {
	return benchmark{
		name:  "slave/start-cost",
		what:  "processor time of a confined `true`: as a job with --stdout, and on a host with Docker's mounts, against a plain one; needs root",
		goals: []goal{{key: "stdout_ratio", most: true, limit: 1.2}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			o := startCostOptions{floorOptions: floorOptions{calls: 1}}
			fs.StringVar(&o.program, "meros", "", "the program to measure; by default it is built from this module")
			fs.StringVar(&o.against, "against", "", "another build, such as the last release, for against_ratio")
			fs.IntVar(&o.tasks, "tasks", 500, "members of each array")
			fs.IntVar(&o.rounds, "rounds", 3, "pairs of arrays for each ratio, which is the median")
			fs.IntVar(&o.mounts, "mounts", 2000, "mounts below /var/lib/docker, in a mount namespace of the benchmark")
			return func(ctx context.Context, r *report) error {
				return o.prepare(ctx, r, func(_ *floorOptions, ctx context.Context, r *report) error { return o.run(ctx, r) })
			}
		},
	}
}

type startCostOptions struct {
	floorOptions
	against string
	mounts  int
}

func (o *startCostOptions) run(ctx context.Context, r *report) error {
	crowded, remove, err := amongMounts(o.program, o.mounts)
	if err != nil {
		return err
	}
	defer remove()

	// Tasks see this directory, because it lies beside the one with the slave's work directory.
	shared, err := harness.Open()
	if err != nil {
		return err
	}
	defer shared.Remove()
	if err := os.Chmod(shared.Dir, 0o777|os.ModeSticky); err != nil {
		return err
	}

	return withDev(ctx, o.program, floorParallel, func(meros devCommand) error {
		plain := o.array(meros)
		_, cpu, ratio, err := alternate(o.rounds, o.array(meros, "--chdir", shared.Dir, "--stdout", "out"), plain)
		if err != nil {
			return err
		}
		r.set("cpu_ms", milliseconds(cpu)/float64(o.tasks))
		r.set("stdout_ratio", ratio)

		err = withDev(ctx, crowded, floorParallel, func(other devCommand) error {
			_, _, ratio, err := alternate(o.rounds, o.array(other), plain)
			r.set("mounts_ratio", ratio)
			return err
		})
		if err != nil || o.against == "" {
			return err
		}
		return withDev(ctx, o.against, floorParallel, func(other devCommand) error {
			_, _, ratio, err := alternate(o.rounds, plain, o.array(other))
			r.set("against_ratio", ratio)
			return err
		})
	})
}

// array runs an array of `true`, and returns the processor time of the node, its tasks and the client.
func (o *startCostOptions) array(meros devCommand, flags ...string) timedRun {
	args := slices.Concat(flags, []string{"--cpus", "1", "--mem", "32", "--array", "1-" + strconv.Itoa(o.tasks), "--wait", "--", "/bin/true"})
	return func() (time.Duration, error) {
		before := childrenCPU()
		_, err := meros("submit", args...)
		return childrenCPU() - before, err
	}
}

// childrenCPU returns the processor time of all processes below this one, those that have ended included.
func childrenCPU() time.Duration {
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_CHILDREN, &usage) // it fails only for wrong arguments
	total := time.Duration(usage.Utime.Nano() + usage.Stime.Nano())

	self, _ := proctree.Identify(os.Getpid())
	for _, p := range proctree.Processes().Descendants(self) {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.PID))
		if err != nil {
			continue // it has ended
		}
		afterName := string(stat[strings.LastIndexByte(string(stat), ')')+1:])
		for _, field := range strings.Fields(afterName)[11:15] { // its own times, and those of its reaped children
			ticks, _ := strconv.Atoi(field)
			total += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return total
}

// amongMounts returns a script that runs program in a private mount namespace with so many of Docker's mounts.
func amongMounts(program string, mounts int) (script string, remove func(), err error) {
	var ns *os.File
	done := make(chan error)
	go inOtherThread(func() {
		err := mountLikeDocker(mounts)
		if err == nil {
			ns, err = os.Open("/proc/thread-self/ns/mnt")
		}
		done <- err
	})
	if err := <-done; err != nil {
		return "", nil, err
	}

	dir, err := os.MkdirTemp("", "mb")
	if err != nil {
		return "", nil, errors.Join(err, ns.Close())
	}
	remove = func() {
		_ = ns.Close()
		_ = os.RemoveAll(dir)
	}
	script = filepath.Join(dir, "meros")
	text := fmt.Sprintf("#!/bin/sh\nexec nsenter --mount=/proc/%d/fd/%d %q \"$@\"\n", os.Getpid(), ns.Fd(), program)
	if err := os.WriteFile(script, []byte(text), 0o755); err != nil {
		remove()
		return "", nil, err
	}
	return script, remove, nil
}

// inOtherThread runs f in a thread that ends with the calling goroutine. The main thread would not.
func inOtherThread(f func()) {
	runtime.LockOSThread()
	if unix.Gettid() != unix.Getpid() {
		f()
		return
	}
	defer runtime.UnlockOSThread()
	done := make(chan struct{})
	go inOtherThread(func() {
		defer close(done)
		f()
	})
	<-done
}

// mountLikeDocker gives the calling thread a private mount namespace, and makes the mounts there.
func mountLikeDocker(mounts int) error {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("new mount namespace: %w", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_PRIVATE|unix.MS_REC, ""); err != nil {
		return err
	}
	err := unix.Mount("tmpfs", "/var/lib", "tmpfs", 0, "") // so that no directory is made on the host
	for i := 0; i < mounts && err == nil; i++ {
		dir := fmt.Sprintf("/var/lib/docker/overlay2/%d/merged", i)
		if err = os.MkdirAll(dir, 0o710); err == nil {
			err = unix.Mount("tmpfs", dir, "tmpfs", 0, "")
		}
	}
	return err
}
