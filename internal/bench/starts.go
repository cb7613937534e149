package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/host/supervisor"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/image"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// startsBenchmark measures how fast one slave starts tasks, and what running tasks cost.
func startsBenchmark() benchmark {
	return benchmark{
		name: "slave/starts",
		what: "starts of true a second on one real slave with the default isolators, also from a cached image; launch to RUNNING one at a time; memory per running task of each kind; with process only, the ratio to a bare fork and exec, also in bursts",
		goals: []goal{{key: "starts_per_s", limit: 250}, {key: "image_starts_per_s", limit: 150}, {key: "p99_ms", most: true, limit: 50},
			{key: "ratio", most: true, limit: 8}, {key: "ratio_ready", most: true, limit: 4}, {key: "mib_per_task", most: true, limit: 0.5}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o startsOptions
			fs.IntVar(&o.tasks, "tasks", 1000, "tasks of the run that counts starts a second, and of each run of the ratio")
			fs.IntVar(&o.singles, "singles", 300, "tasks that are launched one at a time")
			fs.IntVar(&o.parallel, "parallel", 8, "tasks at once where they are not launched one at a time")
			fs.IntVar(&o.rounds, "rounds", 3, "pairs of runs for the ratio, which is the median")
			fs.IntVar(&o.running, "running", 128, "tasks that run when memory is first measured; it is measured again with twice as many")
			return o.run
		},
	}
}

type startsOptions struct{ tasks, singles, parallel, rounds, running int }

func (o *startsOptions) run(ctx context.Context, r *report) error {
	for _, err := range []error{atLeast("tasks", o.tasks, 1), atLeast("singles", o.singles, 1), atLeast("parallel", o.parallel, 1), atLeast("rounds", o.rounds, 1),
		atLeast("running", o.running, 1)} {
		if err != nil {
			return err
		}
	}
	program, err := exec.LookPath("true")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 5*time.Minute, errors.New("no result in five minutes"))
	defer cancel()
	base, err := os.MkdirTemp("", "mb")
	if err != nil {
		return err
	}
	// At the end: some file systems look at each file that was deleted lately when they make one, and a slave keeps its sandboxes for days.
	defer os.RemoveAll(base)
	if err := os.Chmod(base, 0o711); err != nil {
		return err
	}
	medians := map[bool]float64{}
	for _, ready := range []bool{false, true} {
		key := "ratio"
		if ready {
			key = "ratio_ready"
		}
		bare := func() (time.Duration, error) { return o.bare(program, ready) }
		supervised := func() (time.Duration, error) { return o.supervised(ctx, base, program, ready) }
		if medians[ready], err = o.ratio(r, key, bare, supervised); err != nil {
			return err
		}
	}
	if err := o.rates(ctx, r, program); err != nil {
		return err
	}
	r.set("ratio", medians[false])
	r.set("ratio_ready", medians[true])
	return o.memory(ctx, r)
}

// ratio returns how many times longer supervised starts take than bare ones, in the median round.
func (o *startsOptions) ratio(r *report, key string, bare, supervised func() (time.Duration, error)) (float64, error) {
	var ratios []float64
	for i := range o.rounds {
		bareTook, err := bare()
		if err != nil {
			return 0, err
		}
		supervisedTook, err := supervised()
		if err != nil {
			return 0, err
		}
		ratios = append(ratios, supervisedTook.Seconds()/bareTook.Seconds())
		r.say("%s, round %d: %.0f starts/s with process only, %.0f bare", key, i+1,
			float64(o.tasks)/supervisedTook.Seconds(), float64(o.tasks)/bareTook.Seconds())
	}
	r.print("%s: %.2f", key, ratios)
	return median(ratios), nil
}

// A startsRig is a master, a slave with the default isolators, and a framework.
type startsRig struct {
	*starter
	done   <-chan error // receives the end of the framework's session
	layout string       // where the slave may read an image
	pids   sync.Map     // the first process of each container
}

// withRig calls f with a new rig whose slave has room for so many tasks.
func withRig(ctx context.Context, r *report, tasks int, noCheckpoint bool, f func(*startsRig) error) (err error) {
	w, err := startCluster(ctx, 0, "cpus:1", network{}, r.logger())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.stop()) }()
	if err := os.Chmod(w.dir, 0o711); err != nil { // a slave that is root runs tasks as somebody else
		return err
	}
	rig := &startsRig{layout: filepath.Join(w.dir, "image"),
		starter: &starter{resources: resource.Must("cpus:1;mem:32"), changed: make(chan struct{}, 1), failed: make(chan error, 1)}}
	s, err := slave.New(slave.Config{WorkDir: filepath.Join(w.dir, "slave"), Masters: w.masters.addresses, Listen: "none", Hostname: "node",
		Resources: resource.Must(fmt.Sprintf("cpus:%d;mem:%d", tasks, 32*tasks)), Logger: r.logger().With("node", "slave"),
		Image: image.Config{Store: image.StoreConfig{Folders: []string{w.dir}}}, Leave: true,
		Observer: slave.Observer{Started: func(container string, pid int) { rig.pids.Store(container, pid) }}})
	if err != nil {
		return err
	}
	slaveCtx, stop := context.WithCancel(ctx)
	before := w.cancel
	w.cancel = func() { stop(); before() }
	w.wg.Go(func() { w.keep(s.Run(slaveCtx)) })
	rig.done, err = w.session(ctx, framework.Config{Name: "bench", Masters: w.masters.addresses, NoCheckpoint: noCheckpoint,
		Logger: r.logger().With("node", "framework")}, rig.starter)
	if err != nil {
		return err
	}
	return f(rig)
}

// rates measures the starts that a framework sees.
func (o *startsOptions) rates(ctx context.Context, r *report, program string) error {
	return withRig(ctx, r, o.parallel, false, func(rig *startsRig) error {
		rig.set(func() { rig.program = program })
		if err := o.plainStarts(ctx, r, rig.starter, rig.done); err != nil {
			return err
		}
		return o.imageStarts(ctx, r, rig.starter, rig.done, rig.layout)
	})
}

func (o *startsOptions) plainStarts(ctx context.Context, r *report, x *starter, done <-chan error) error {
	if _, err := x.batch(ctx, done, o.parallel, o.parallel); err != nil { // so that nothing is done for the first time
		return err
	}
	many, err := x.batch(ctx, done, o.tasks, o.parallel)
	if err != nil {
		return err
	}
	r.say("%d starts, %d at once: %.0f/s, launch to RUNNING in the median %s, 99 of 100 within %s", o.tasks, o.parallel,
		float64(o.tasks)/many.took.Seconds(), median(many.waits), quantile(many.waits, 0.99))
	single, err := x.batch(ctx, done, o.singles, 1)
	if err != nil {
		return err
	}
	r.say("%d starts one at a time: launch to RUNNING in the median %s, 99 of 100 within %s", o.singles, median(single.waits), quantile(single.waits, 0.99))
	r.set("starts_per_s", float64(o.tasks)/many.took.Seconds())
	r.set("p50_ms", milliseconds(median(single.waits)))
	r.set("p99_ms", milliseconds(quantile(single.waits, 0.99)))
	return nil
}

// bare starts the program and waits for it, as a program without any slave would; with bursts, so many at a time, and then the next.
func (o *startsOptions) bare(program string, bursts bool) (took time.Duration, err error) {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	defer null.Close()
	start := func() error {
		p, err := os.StartProcess(program, []string{program}, &os.ProcAttr{Env: []string{}, Files: []*os.File{null, null, null}})
		if err == nil {
			_, err = p.Wait()
		}
		return err
	}
	at := o.tasks // of one burst
	if bursts {
		at = o.parallel
	}
	errs := make([]error, o.parallel)
	for first := 0; first < o.tasks; first += at {
		var wg sync.WaitGroup
		began := time.Now()
		for i := range o.parallel {
			wg.Go(func() {
				for n := first + i; n < min(first+at, o.tasks) && errs[i] == nil; n += o.parallel {
					errs[i] = start()
				}
			})
		}
		wg.Wait()
		took += time.Since(began)
	}
	return took, joined(errs)
}

// A held is a runner with the process isolator alone, as far as the benchmark needs one.
type held struct {
	dir    string
	runner *supervisor.Runner
	events chan isolation.Event
	close  func() error
}

func openHeld(base string, ready, room int) (*held, error) {
	dir, err := os.MkdirTemp(base, "mb")
	if err != nil {
		return nil, err
	}
	h := &held{dir: dir, events: make(chan isolation.Event, room)}
	h.runner = supervisor.New(supervisor.Config{Dir: filepath.Join(dir, "run"), Memory: supervisor.MemoryDir(filepath.Base(dir)),
		Isolation: isolation.Chain{process.New(process.Config{})}, Ready: ready})
	h.close = h.runner.Close
	if err = os.Chmod(dir, 0o711); err == nil {
		err = h.runner.Open(nil, func(ev isolation.Event) { h.events <- ev })
	}
	if err != nil {
		return nil, errors.Join(err, h.close())
	}
	return h, nil
}

func (h *held) start(n int, command offer.Command) error {
	spec := &isolation.Spec{Container: strconv.Itoa(n), Sandbox: filepath.Join(h.dir, "sandbox-"+strconv.Itoa(n)), Command: &command}
	if err := os.Mkdir(spec.Sandbox, 0o700); err != nil {
		return err
	}
	h.runner.Start(spec, false)
	return nil
}

// await waits for the next event of a kind; what was not started is an error.
func (h *held) await(ctx context.Context, kind isolation.EventKind) (isolation.Event, error) {
	for {
		select {
		case ev := <-h.events:
			if ev.Kind == isolation.StartFailed {
				return ev, fmt.Errorf("container %s: %+v", ev.Container, ev)
			}
			if ev.Kind == kind {
				return ev, nil
			}
		case <-ctx.Done():
			return isolation.Event{}, context.Cause(ctx)
		}
	}
}

// supervised starts the program as often in containers of the process isolator, and waits for the end of each; with bursts, so many at a time,
// with a supervisor that has room for them.
func (o *startsOptions) supervised(ctx context.Context, base, program string, bursts bool) (took time.Duration, err error) {
	ready, at := 0, o.tasks
	if bursts {
		ready, at = o.parallel, o.parallel
	}
	h, err := openHeld(base, ready, 4*o.parallel)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, h.close()) }()
	for first := 0; first < o.tasks; first += at {
		for h.runner.Ready() < ready {
			select {
			case <-time.After(time.Millisecond):
			case <-ctx.Done():
				return 0, context.Cause(ctx)
			}
		}
		last, next := min(first+at, o.tasks), first
		began := time.Now()
		for ended := first; ended < last; ended++ {
			for ; next < min(ended+o.parallel, last); next++ {
				if err := h.start(next, offer.Command{Value: program}); err != nil {
					return 0, err
				}
			}
			ev, err := h.await(ctx, isolation.Exited)
			if err != nil {
				return 0, err
			}
			if !ev.Exit.Success() {
				return 0, fmt.Errorf("container %s: %+v", ev.Container, ev)
			}
			h.runner.Forget(ev.Container)
		}
		took += time.Since(began)
	}
	return took, nil
}
