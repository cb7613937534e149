package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	queue "github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer/resource"
)

func backlogBenchmark() benchmark {
	return benchmark{
		name: "jobs/backlog",
		what: "memory for a waiting job, a page of a filtered list, and the first result after a restart and a takeover",
		goals: []goal{{key: "bytes_per_job", most: true, limit: 1024}, {key: "list_ms", most: true, limit: 50},
			{key: "restart_s", most: true, limit: 3}, {key: "takeover_s", most: true, limit: 3}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			jobs := fs.Int("jobs", 1_000_000, "jobs that wait while memory and lists are measured; 0 skips that")
			recovered := fs.Int("recover", 200_000, "jobs that wait during the restart and the takeover; 0 skips them")
			return func(ctx context.Context, r *report) error {
				err := errors.Join(atLeast("jobs", *jobs, 0), atLeast("recover", *recovered, 0))
				ctx, cancel := context.WithTimeoutCause(ctx, 20*time.Minute, errors.New("no result in 20 minutes"))
				defer cancel()
				for _, part := range []struct {
					jobs    int
					measure func(context.Context, *report, int) error
				}{{*jobs, measureBacklog}, {*recovered, measureRestart}, {*recovered, measureQueueTakeover}} {
					if err == nil && part.jobs > 0 {
						err = part.measure(ctx, r, part.jobs)
					}
				}
				return err
			}
		},
	}
}

// A queueNode is a node with a durable launcher and its state in a directory.
type queueNode struct {
	node    *meros.Node
	jobs    *queue.Launcher
	ctx     context.Context // ends if the node fails
	stop    func()
	address string
}

// startQueueNode listens on address, or on a free port if that is empty.
func startQueueNode(ctx context.Context, r *report, dir, address string, withSlave bool) (*queueNode, error) {
	if address == "" {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		address = ln.Addr().String()
		_ = ln.Close() // it has only chosen the port
	}
	cfg := meros.Config{Dir: filepath.Join(dir, "node"), Listen: address, NoSlave: !withSlave, Logger: r.logger()}
	if withSlave {
		cfg.Slave.Resources, cfg.Slave.Leave = resource.Must("cpus:2;mem:2048"), true
	}
	node, err := meros.New(cfg)
	if err != nil {
		return nil, err
	}
	jobs, err := queue.New(queue.Config{Store: store.InCluster()})
	if err != nil {
		return nil, err
	}
	if err := node.Register("bench", jobs.Serve); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var running sync.WaitGroup
	running.Go(func() { cancel(node.Run(ctx)) })
	return &queueNode{node: node, jobs: jobs, address: address, ctx: ctx, stop: func() {
		cancel(nil)
		running.Wait()
	}}, nil
}

func backlogID(i int) string { return "call-" + strconv.Itoa(i) }

// enqueueBacklog submits warm calls for 1,000 customers in turn, and waits until they are stored.
func enqueueBacklog(ctx context.Context, r *report, jobs *queue.Launcher, n int) error {
	options := tinyCall()
	options.Warm = true
	f, began := addition.With(options), time.Now()
	for first := 0; first < n; first += queue.MaxRequestTasks {
		var batch []queue.Task
		for i := first; i < min(first+queue.MaxRequestTasks, n); i++ {
			t, err := f.Task(backlogID(i), operands{i, 1})
			if err != nil {
				return err
			}
			t.Task.Labels = []resource.Label{{Key: "customer", Value: strconv.Itoa(i % 1000)}}
			batch = append(batch, t)
		}
		if err := jobs.Enqueue(ctx, batch...); err != nil {
			return fmt.Errorf("submit job %d: %w", first, err)
		}
	}
	r.say("submitted %d jobs, %.0f a second", n, float64(n)/time.Since(began).Seconds())
	return nil
}

func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// measureBacklog lets jobs wait on a node without a slave. Its memory figure is the growth of the
// live heap, for the master's copy of the store and the launcher together.
func measureBacklog(ctx context.Context, r *report, n int) error {
	dir, err := meros.TempDir("backlog")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	node, err := startQueueNode(ctx, r, dir, "", false)
	if err != nil {
		return err
	}
	defer node.stop()
	if _, err := node.jobs.Count(node.ctx, job.Filter{}); err != nil { // waits until the launcher leads
		return err
	}
	before := liveHeap()
	if err := enqueueBacklog(node.ctx, r, node.jobs, n); err != nil {
		return err
	}
	r.set("bytes_per_job", (liveHeap()-before)/float64(n))

	var slowest time.Duration
	for _, c := range []struct {
		what   string
		filter job.Filter
		want   int
	}{
		{"state and name", job.Filter{States: []job.State{job.Waiting}, Names: []string{addition.Name()}}, min(n, job.DefaultLimit)},
		{"one label value of 1,000", job.Filter{Labels: map[string]string{"customer": "0"}}, min((n+999)/1000, job.DefaultLimit)},
		{"a label value that no job has", job.Filter{Labels: map[string]string{"customer": "none"}}, 0},
		{"a state that no job has", job.Filter{States: []job.State{job.Failed}}, 0},
	} {
		var times []time.Duration
		for range 5 {
			began := time.Now()
			page, err := node.jobs.List(node.ctx, job.Query{Filter: c.filter})
			if err != nil {
				return err
			}
			if times = append(times, time.Since(began)); len(page.Jobs) != c.want {
				return fmt.Errorf("the list by %s has %d jobs instead of %d", c.what, len(page.Jobs), c.want)
			}
		}
		r.say("a page by %s: %.2f ms", c.what, milliseconds(median(times)))
		slowest = max(slowest, median(times))
	}
	r.set("list_ms", milliseconds(slowest))
	return nil
}

// measureRestart stops a node whose jobs wait for a slave, and starts it again with one.
func measureRestart(ctx context.Context, r *report, n int) error {
	dir, err := meros.TempDir("backlog")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	node, err := startQueueNode(ctx, r, dir, "", false)
	if err != nil {
		return err
	}
	err = enqueueBacklog(node.ctx, r, node.jobs, n)
	node.stop()
	if err != nil {
		return err
	}
	runtime.GC() // a new process would not have the old one's garbage
	began := time.Now()
	if node, err = startQueueNode(ctx, r, dir, node.address, true); err != nil {
		return err
	}
	defer node.stop()
	if _, err := addition.Wait(node.ctx, node.jobs, backlogID(0)); err != nil {
		return err
	}
	r.set("restart_s", time.Since(began).Seconds())
	return nil
}

// measureQueueTakeover stops the launcher of three masters while its function is paused, and times
// how long a stand-by instance takes to resume it and return the first result.
func measureQueueTakeover(ctx context.Context, r *report, n int) (err error) {
	w, err := startCluster(ctx, 0, "cpus:1", network{}, r.logger())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.stop()) }()
	first, err := queue.New(queue.Config{Store: store.InCluster()})
	if err != nil {
		return err
	}
	leading, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() {
		w.keep(first.Run(leading, framework.Config{Name: "bench", Masters: w.masters.addresses, StandBy: true}))
	})
	if err := first.PauseName(ctx, addition.Name()); err != nil {
		return err
	}
	second, err := w.startQueue(ctx, r)
	if err != nil {
		return err
	}
	if err := enqueueBacklog(ctx, r, first, n); err != nil {
		return err
	}
	began := time.Now()
	stop()
	running.Wait()
	if err := second.ResumeName(ctx, addition.Name()); err != nil {
		return err
	}
	if _, err := addition.Wait(ctx, second, backlogID(0)); err != nil {
		return err
	}
	r.set("takeover_s", time.Since(began).Seconds())
	return nil
}
