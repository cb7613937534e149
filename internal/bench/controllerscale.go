package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/controller"
	tasklauncher "github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const tasksPerObject = 5

func controllerBenchmark() benchmark {
	return benchmark{name: "controller/scale", what: "a change of one object among many and among few, and while values arrive, a takeover, and the commits of an idle controller",
		goals: []goal{{key: "ratio", most: true, limit: 2}, {key: "launch_p50_ms", most: true, limit: 10},
			{key: "values_ratio", most: true, limit: 2}, {key: "values_launch_p50_ms", most: true, limit: 10},
			{key: "takeover_s", most: true, limit: 3}, {key: "idle_commits", most: true, limit: 0}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			objects := fs.Int("objects", 10_000, "objects of five tasks each")
			few := fs.Int("few", 100, "objects to compare with, and changes that are timed")
			fed := fs.Int("values", 1000, "objects that get a new value every second")
			slaves := fs.Int("slaves", 50, "slaves")
			idle := fs.Duration("idle", 10*time.Second, "how long the idle controller is watched")
			return func(ctx context.Context, r *report) (err error) {
				if err := cmp.Or(atLeast("few", *few, 1), atLeast("objects", *objects, 2**few), atLeast("slaves", *slaves, 1)); err != nil {
					return err
				}
				ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Minute, errors.New("no result in ten minutes"))
				defer cancel()
				each := *objects*(tasksPerObject+2) / *slaves + 1
				w, err := (&cluster{stays: true, size: 1}).start(ctx, *slaves, fmt.Sprintf("cpus:%d;mem:%d", each, 32*each), network{}, r.logger())
				if err != nil {
					return err
				}
				defer func() { cancel(); err = errors.Join(err, w.stop()) }()
				return (&controllerRun{cluster: w, report: r, fed: *fed}).measure(ctx, *few, *objects, *idle)
			}
		}}
}

// A controllerRun has a kind whose spec is a number of tasks, and whose status counts the ready ones.
type controllerRun struct {
	cluster *cluster
	report  *report
	fed     int // objects that get values
	commits atomic.Int64
	waiting sync.Map // by objectSize, a channel for the last launch once all tasks are ready
}

type objectSize struct {
	name  string
	tasks int
}

type sizeController = controller.Controller[int, int]

func (b *controllerRun) reconcile(o *controller.Object[int, int], p *controller.Pass) error {
	var launched time.Time
	o.Status = 0
	for i := range o.Spec {
		if t, exists := p.Task(strconv.Itoa(i)); !exists {
			p.Start(strconv.Itoa(i), "", tasklauncher.Task{Task: offer.Task{Endless: true, Resources: resource.Must("cpus:1;mem:32"),
				Command: &offer.Command{Shell: true, Value: "serve"}}})
		} else if t.Ready {
			o.Status, launched = o.Status+1, t.At.Launched
		}
	}
	if done, found := b.waiting.LoadAndDelete(objectSize{o.Name, o.Status}); found {
		done.(chan time.Time) <- launched
	}
	return nil
}

func (b *controllerRun) serve(ctx context.Context) (*sizeController, error) {
	c, err := controller.New(controller.Kind[int, int]{Name: "size", Reconcile: b.reconcile, Inputs: []controller.Input{benchLoad}},
		controller.Config{MaxObjects: 1_000_000, MaxTasks: 1_000_000})
	if err != nil {
		return nil, err
	}
	env := service.Env{Store: store.InCluster(), Framework: framework.Config{Name: "size", StandBy: true, Masters: b.cluster.masters.addresses, Logger: b.report.logger()}}
	env.Store.Watch("", func(uint64, []store.Change) { b.commits.Add(1) })
	b.cluster.wg.Go(func() { b.cluster.keep(c.Serve(ctx, env)) })
	return c, nil
}

// resize gives the objects from first to before end a number of tasks, so many at a time. It returns the
// medians of the times until the last task was launched, and until a pass saw it run.
func (b *controllerRun) resize(ctx context.Context, c *sizeController, first, end, tasks, parallel int) (launch, ready time.Duration, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	launches, readies := make([]time.Duration, end-first), make([]time.Duration, end-first)
	var workers sync.WaitGroup
	for worker := range parallel {
		workers.Go(func() {
			for i := worker; i < end-first && ctx.Err() == nil; i += parallel {
				name, done, began := strconv.Itoa(first+i), make(chan time.Time, 1), time.Now()
				b.waiting.Store(objectSize{name, tasks}, done)
				if _, err := c.Apply(ctx, name, tasks); err != nil {
					fail(err)
				}
				select {
				case launched := <-done:
					launches[i], readies[i] = launched.Sub(began), time.Since(began)
				case <-ctx.Done():
				}
			}
		})
	}
	workers.Wait()
	return median(launches), median(readies), context.Cause(ctx)
}

func (b *controllerRun) measure(ctx context.Context, few, many int, idle time.Duration) error {
	leading, stopLeader := context.WithCancel(ctx)
	defer stopLeader()
	leader, err := b.serve(leading)
	if err != nil {
		return err
	}
	var launch, ready [2]time.Duration
	for i, end := range []int{few, many} {
		if _, _, err := b.resize(ctx, leader, i*few, end, tasksPerObject, 64); err != nil {
			return err
		}
		runtime.GC()
		if launch[i], ready[i], err = b.resize(ctx, leader, end-few, end, tasksPerObject+1, 1); err != nil {
			return err
		}
		b.report.say("with %d objects, a new task is launched after %v and runs after %v", end, launch[i], ready[i])
	}
	b.report.set("ratio", float64(ready[1])/float64(ready[0]))
	b.report.set("launch_p50_ms", milliseconds(launch[1]))
	underValues, err := b.measureUnderValues(ctx, leader, few, many, idle/3)
	if err != nil {
		return err
	}
	b.report.set("values_ratio", float64(underValues)/float64(ready[0]))

	standby, err := b.serve(ctx)
	if err != nil {
		return err
	}
	// This changes nothing, but is answered only after the commit of the last pass.
	if _, err := standby.Apply(ctx, strconv.Itoa(many-1), tasksPerObject+2); err != nil {
		return err
	}
	before := b.commits.Load()
	select {
	case <-time.After(idle):
	case <-ctx.Done():
	}
	b.report.set("commits", float64(before))
	b.report.set("idle_commits", float64(b.commits.Load()-before))

	stopValues := feedValues(ctx, standby, min(b.fed, many))
	stopLeader()
	_, takeover, err := b.resize(ctx, standby, many-1, many, tasksPerObject+3, 1)
	b.report.set("takeover_s", takeover.Seconds())
	_, feedErr := stopValues()
	return errors.Join(err, feedErr)
}
