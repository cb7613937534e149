package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func payloadBenchmark() benchmark {
	return benchmark{
		name: "jobs/payloads",
		what: "calls with real inputs and with default options on one node, its memory, and its processor time beside sleeping tasks",
		goals: []goal{{key: "large_alloc_mb", most: true, limit: 1.5}, {key: "shared_waiting_per_s", limit: 800},
			{key: "sleepers_cpu_percent", most: true, limit: 6}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o payloadOptions
			fs.StringVar(&o.only, "only", "", "run one part: unread, burst, large, aged, options or sleepers")
			fs.DurationVar(&o.time, "time", 10*time.Second, "how long each rate is measured")
			fs.IntVar(&o.burst, "burst", 500, "calls of 200 kB that are due together")
			fs.IntVar(&o.sleepers, "sleepers", 1000, "tasks that sleep")
			fs.IntVar(&o.ended, "ended", 130_000, "jobs that have ended on the aged node")
			return o.run
		},
	}
}

type payloadOptions struct {
	only            string
	time            time.Duration
	burst, sleepers int
	ended           int
}

type cargo struct {
	Text string
	Wait time.Duration
}

func cargoOf(bytes int) cargo { return cargo{Text: strings.Repeat("x", bytes)} }

var carry = task.Func("carry", func(_ context.Context, in cargo) (struct{}, error) {
	time.Sleep(in.Wait)
	return struct{}{}, nil
})

var carryMany = carry.With(task.Options{Warm: true, Concurrency: 1000, Resources: resource.Must("cpus:1;mem:1024")})

func (o *payloadOptions) run(ctx context.Context, r *report) error {
	if err := errors.Join(within("burst", o.burst, 1, 1000), within("sleepers", o.sleepers, 1, 2000), within("ended", o.ended, 1, 1_000_000)); err != nil {
		return err
	}
	if o.time < 100*time.Millisecond {
		return fmt.Errorf("-time is %v (allowed: at least 100ms)", o.time)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 10*o.time+5*time.Minute, errors.New("no result in time"))
	defer cancel()
	ran := false
	for _, part := range []struct {
		name    string
		measure func(*queueNode, *report) error
	}{{"unread", o.measureUnread}, {"burst", o.measureBurst}, {"large", o.measureLarge}, {"aged", o.measureAged},
		{"options", o.measureOptions}, {"sleepers", o.measureSleepers}} {
		if o.only != "" && o.only != part.name {
			continue
		}
		ran = true
		if err := onFreshNode(ctx, r, part.measure); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
	}
	if !ran {
		return fmt.Errorf("-only is %q (allowed: unread, burst, large, aged, options or sleepers)", o.only)
	}
	return nil
}

func onFreshNode(ctx context.Context, r *report, measure func(*queueNode, *report) error) error {
	dir, err := meros.TempDir("payloads")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	n, err := startQueueNode(ctx, r, dir, "", true)
	if err != nil {
		return err
	}
	defer n.stop()
	if _, err := carryMany.Call(n.ctx, n.jobs, "", cargo{}); err != nil { // starts the worker
		return err
	}
	return measure(n, r)
}

// repeat has several goroutines call f again and again for the time of the options.
func (o *payloadOptions) repeat(callers int, f func() error) (callBatch, error) {
	latencies, errs := make([][]time.Duration, callers), make([]error, callers)
	began, cpu := time.Now(), cpuTime()
	var wg sync.WaitGroup
	for i := range callers {
		wg.Go(func() {
			for more := true; more && errs[i] == nil; more = time.Since(began) < o.time {
				at := time.Now()
				errs[i] = f()
				latencies[i] = append(latencies[i], time.Since(at))
			}
		})
	}
	wg.Wait()
	return callBatch{slices.Concat(latencies...), time.Since(began), cpuTime() - cpu}, cmp.Or(errs...)
}

func (n *queueNode) caller(f *task.Function[cargo, struct{}], in cargo) func() error {
	return func() error {
		_, err := f.Call(n.ctx, n.jobs, "", in)
		return err
	}
}

// awaitNone waits until no job is in one of the states. It reads no result.
func (n *queueNode) awaitNone(states ...job.State) error {
	for {
		counts, err := n.jobs.Count(n.ctx, job.Filter{})
		left := 0
		for _, c := range counts {
			if failed := c.States[job.Failed]; failed > 0 {
				return fmt.Errorf("%d jobs have failed", failed)
			}
			for _, s := range states {
				left += c.States[s]
			}
		}
		if err != nil || left == 0 {
			return err
		}
		time.Sleep(25 * time.Millisecond)
	}
}

// measureUnread submits jobs of 4 kB whose results nobody reads. It must be the first part, because
// the peak of memory is that of the process.
func (o *payloadOptions) measureUnread(n *queueNode, r *report) error {
	var made, firstHalf atomic.Int64
	in, began := cargoOf(4000), time.Now()
	defer time.AfterFunc(o.time/2, func() { firstHalf.Store(made.Load()) }).Stop()
	b, err := o.repeat(100, func() error { return carryMany.Submit(n.ctx, n.jobs, strconv.FormatInt(made.Add(1), 10), in) })
	if err != nil {
		return err
	}
	if err := n.awaitNone(job.Waiting, job.Running); err != nil {
		return err
	}
	r.say("unread: %s", b)
	r.set("unread_jobs", float64(made.Load()))
	r.set("unread_per_s", float64(made.Load())/time.Since(began).Seconds())
	r.set("unread_second_half_ratio", float64(made.Load()-firstHalf.Load())/float64(max(firstHalf.Load(), 1)))
	r.set("unread_longest_submit_ms", milliseconds(slices.Max(b.latencies)))
	status, _ := os.ReadFile("/proc/self/status") // other systems get no figure
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	var kib float64
	if _, err := fmt.Sscan(peak, &kib); err == nil {
		r.set("unread_peak_mb", kib*1024/1e6)
	}
	return nil
}

func (o *payloadOptions) measureBurst(n *queueNode, r *report) error {
	if err := n.jobs.PauseName(n.ctx, carry.Name()); err != nil {
		return err
	}
	in := cargoOf(200_000)
	for i := range o.burst {
		if err := carryMany.Submit(n.ctx, n.jobs, strconv.Itoa(i), in); err != nil {
			return err
		}
	}
	began := time.Now()
	if err := n.jobs.ResumeName(n.ctx, carry.Name()); err != nil {
		return err
	}
	err := n.awaitNone(job.Waiting, job.Running, job.BackingOff)
	r.set("burst_s", time.Since(began).Seconds())
	return err
}

// measureLarge counts what caller, launcher, master and slave allocate for a call of 100 kB.
func (o *payloadOptions) measureLarge(n *queueNode, r *report) error {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	b, err := o.repeat(32, n.caller(carryMany, cargoOf(100_000)))
	runtime.ReadMemStats(&after)
	r.say("100 kB: %s", b)
	r.set("large_per_s", b.rate())
	r.set("large_alloc_mb", float64(after.TotalAlloc-before.TotalAlloc)/1e6/float64(len(b.latencies)))
	return err
}

// measureAged compares the node's processor time for a call of 100 kB before and after many jobs
// have ended. The worker's time is not included.
func (o *payloadOptions) measureAged(n *queueNode, r *report) error {
	call := n.caller(carryMany, cargoOf(100_000))
	fresh, err := o.repeat(32, call)
	if err != nil {
		return err
	}
	var started atomic.Int64
	errs := make([]error, 1000)
	var wg sync.WaitGroup
	for i := range errs {
		wg.Go(func() {
			for id := started.Add(1); id <= int64(o.ended) && errs[i] == nil; id = started.Add(1) {
				_, errs[i] = carryMany.Call(n.ctx, n.jobs, fmt.Sprintf("%07d", id), cargo{})
			}
		})
	}
	wg.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	aged, err := o.repeat(32, call)
	each := func(b callBatch) float64 { return milliseconds(b.cpu) / float64(len(b.latencies)) }
	r.set("fresh_cpu_ms", each(fresh))
	r.set("aged_cpu_ms", each(aged))
	return err
}

// measureOptions goes from the default options to the fastest, one option at a time.
func (o *payloadOptions) measureOptions(n *queueNode, r *report) error {
	waiting := cargo{Wait: 100 * time.Millisecond}
	for _, row := range []struct {
		key     string
		options task.Options
		in      cargo
	}{
		{"default_per_s", task.Options{}, cargo{}},
		{"warm_per_s", task.Options{Warm: true}, cargo{}},
		{"shared_per_s", task.Options{Warm: true, Concurrency: 1000}, cargo{}},
		{"warm_waiting_per_s", task.Options{Warm: true}, waiting},
		{"shared_waiting_per_s", task.Options{Warm: true, Concurrency: 100}, waiting},
	} {
		callers := 4 * max(row.options.Concurrency, 1) // twice as many as the slave has room for
		b, err := o.repeat(callers, n.caller(carry.With(row.options), row.in))
		if err != nil {
			return err
		}
		r.set(row.key, b.rate())
	}
	return nil
}

func (o *payloadOptions) measureSleepers(n *queueNode, r *report) error {
	for i := range o.sleepers {
		err := n.jobs.Enqueue(n.ctx, launcher.Task{Task: offer.Task{ID: offer.TaskID(strconv.Itoa(i)), Resources: resource.Must("cpus:0.001;mem:1"),
			Limits: tinyCall().Limits, Command: &offer.Command{Value: "exec sleep 3600", Shell: true}}})
		if err != nil {
			return err
		}
	}
	for n.node.Slave().Stats().Started <= uint64(o.sleepers) { // one more is the worker
		if err := n.awaitNone(job.Waiting); err != nil {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
	time.Sleep(o.time / 2) // leaves out the work that follows a start
	began, cpu := time.Now(), cpuTime()
	time.Sleep(o.time)
	r.set("sleepers_cpu_percent", 100*(cpuTime()-cpu).Seconds()/time.Since(began).Seconds())
	return context.Cause(n.ctx)
}
