package main

import (
	"context"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/base/retry"
)

func parkedBenchmark() benchmark {
	return benchmark{
		name: "jobs/parked",
		what: "the rate of other calls beside workflows without a worker, and beside parked ones; the time until those go on after a rollback",
		goals: []goal{{key: "no_worker_ratio", limit: 0.8}, {key: "parked_ratio", limit: 0.8},
			{key: "rollback_s", most: true, limit: 10}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			b := parkedBench{function: redeployed.Name()}
			fs.IntVar(&b.workflows, "workflows", 100_000, "workflows that are stalled")
			fs.IntVar(&b.calls, "calls", 50_000, "warm calls of another function in each of three rounds")
			return b.run
		},
	}
}

// A build is a copy of this program that ends with buildMark and its name. Here that is the name of a signal.
const (
	buildMark            = "\nbuild "
	oldSignal, newSignal = "paid", "renamed"
)

// nameOfBuild is empty in the program itself.
var nameOfBuild = sync.OnceValue(func() string {
	f, err := os.Open("/proc/self/exe")
	if err != nil {
		return ""
	}
	defer f.Close()
	tail := make([]byte, 32)
	if info, err := f.Stat(); err == nil {
		_, _ = f.ReadAt(tail, info.Size()-int64(len(tail)))
	}
	_, name, _ := strings.Cut(string(tail), buildMark)
	return name
})

var redeployed = task.Func("redeployed", func(ctx context.Context, n int) (int, error) {
	_, err := task.WaitSignal[any](ctx, "payment", nameOfBuild(), 0)
	return n, err
})

type parkedBench struct {
	workflows, calls int
	function         string // of the workflows

	caller
	cluster *cluster
	options task.Options
}

// run has the cluster of e2e/func. Only a further slave, in a process of its own, has the workflow.
func (b *parkedBench) run(ctx context.Context, r *report) (err error) {
	if err := errors.Join(atLeast("workflows", b.workflows, 1), atLeast("calls", b.calls, 1)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 20*time.Minute, errors.New("no result in 20 minutes"))
	defer cancel()
	if b.cluster, err = startCluster(ctx, 0, "cpus:1", network{}, r.logger()); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.cluster.stop()) }()
	if b.jobs, err = b.cluster.startQueue(ctx, r); err != nil {
		return err
	}
	b.options = tinyCall()
	b.options.Warm = true
	// At the default size this fills the retention, so that calls expire records in every phase.
	if _, err := b.batch(ctx, addition.With(b.options), b.workflows, 2000); err != nil {
		return err
	}
	alone, err := b.otherCalls(ctx, r, "alone")
	if err != nil {
		return err
	}

	if err := b.loseWorker(ctx); err != nil {
		return err
	}
	rate, err := b.otherCalls(ctx, r, "without a worker")
	if err != nil {
		return err
	}
	r.set("no_worker_ratio", rate/alone)

	if err := b.withBuild(ctx, newSignal, func() (err error) {
		if err = b.awaitCount(ctx, func(c job.Count) bool { return c.Parked == b.workflows }); err == nil {
			rate, err = b.otherCalls(ctx, r, "parked")
		}
		return err
	}); err != nil {
		return err
	}
	r.set("parked_ratio", rate/alone)
	return b.withBuild(ctx, oldSignal, func() error { return b.timeRollback(ctx, r) })
}

// otherCalls returns the median rate.
func (b *parkedBench) otherCalls(ctx context.Context, r *report, phase string) (float64, error) {
	var rates []float64
	for range 3 {
		round, err := b.batch(ctx, addition.With(b.options), b.calls, 2000)
		if err != nil {
			return 0, err
		}
		r.say("%s: %s", phase, round)
		rates = append(rates, round.rate())
	}
	return median(rates), nil
}

// loseWorker begins the workflows under the old build, stops its slave, and ends their waits.
func (b *parkedBench) loseWorker(ctx context.Context) error {
	f := redeployed.With(b.options)
	if err := b.withBuild(ctx, oldSignal, func() error {
		if err := b.eachWorkflow(func(id string) error { return f.Submit(ctx, b.jobs, id, 0) }); err != nil {
			return err
		}
		return b.awaitCount(ctx, func(c job.Count) bool { return c.States[job.Suspended] == b.workflows })
	}); err != nil {
		return err
	}
	return b.eachWorkflow(func(id string) error { return b.jobs.SendSignal(ctx, id, job.Signal{Name: oldSignal}) })
}

func (b *parkedBench) timeRollback(ctx context.Context, r *report) error {
	began := time.Now()
	for _, stage := range []struct {
		key     string
		reached func(job.Count) bool
	}{
		{"rollback_s", func(c job.Count) bool { return c.States[job.Succeeded] > 0 }},
		{"all_woken_s", func(c job.Count) bool { return c.States[job.BackingOff] == 0 }},
		{"all_ended_s", func(c job.Count) bool { return len(c.Versions) == 0 }},
	} {
		if err := b.awaitCount(ctx, stage.reached); err != nil {
			return err
		}
		r.set(stage.key, time.Since(began).Seconds())
	}
	return nil
}

// withBuild calls f once a slave of that build is registered, and then has the slave leave.
func (b *parkedBench) withBuild(ctx context.Context, name string, f func() error) error {
	program, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		return err
	}
	spec := slaveSpec{Program: filepath.Join(b.cluster.dir, name), Dir: filepath.Join(b.cluster.dir, "worker-"+name),
		Masters: b.cluster.masters.addresses, Resources: "cpus:2;mem:2048", Leave: true}
	if err := errors.Join(os.RemoveAll(spec.Program), os.WriteFile(spec.Program, append(program, buildMark+name...), 0o755)); err != nil {
		return err
	}
	child, err := startSlaveChild(spec)
	if err != nil {
		return err
	}
	if _, err = child.await(ctx, 0); err == nil {
		err = f()
	}
	return errors.Join(err, child.end(false))
}

func (b *parkedBench) eachWorkflow(do func(id string) error) error {
	var errs [500]error
	var wg sync.WaitGroup
	for first := range errs {
		wg.Go(func() {
			for i := first; i < b.workflows && errs[first] == nil; i += len(errs) {
				errs[first] = do("order-" + strconv.Itoa(i))
			}
		})
	}
	wg.Wait()
	return errors.Join(errs[:]...)
}

func (b *parkedBench) awaitCount(ctx context.Context, reached func(job.Count) bool) error {
	for retry.Sleep(ctx, 50*time.Millisecond) {
		switch counts, err := b.jobs.Count(ctx, job.Filter{Names: []string{b.function}}); {
		case err != nil:
			return err
		case len(counts) == 0 || counts[0].States[job.Failed] > 0:
			return errors.New("workflows have failed or are gone")
		case reached(counts[0]):
			return nil
		}
	}
	return context.Cause(ctx)
}
