package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// manyAtOnce lets the slave of startMeros run as many calls as the others have workers. Like theirs,
// the worker has no limits.
var manyAtOnce = task.Options{
	Warm: true, Concurrency: 1000,
	Limits: []offer.Limit{{Name: resource.CPUs, Amount: offer.NoLimit}, {Name: resource.Mem, Amount: offer.NoLimit}},
}

var work = task.Func("work", func(_ context.Context, in args) (struct{}, error) {
	in.perform()
	return struct{}{}, nil
}).With(manyAtOnce)

var clock = task.Func("clock", func(context.Context, args) (time.Time, error) { return time.Now(), nil }).With(manyAtOnce)

type merosSystem struct {
	jobs    *launcher.Launcher
	stop    context.CancelFunc
	running sync.WaitGroup
}

// startMeros runs one node with room for as many calls as the others have workers.
func startMeros(ctx context.Context, dir string, keep bool) (system, error) {
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	cfg := meros.Config{Dir: filepath.Join(dir, "meros"), Listen: "127.0.0.1:" + port}
	cfg.Slave.Resources, cfg.Slave.Leave = resource.Must(fmt.Sprintf("cpus:%d;mem:%d", workers/1000, workers)), true
	cfg.Slave.Isolators = []string{"process"} // the worker stays in the benchmark's cgroup, as the others' do
	node, err := meros.New(cfg)
	if err != nil {
		return nil, err
	}
	s := new(merosSystem)
	queue := launcher.Config{Store: store.InCluster()}
	if keep {
		queue.KeepFor, queue.KeepCount, queue.KeepBytes = keepFor, 1_000_000, 1<<30
	}
	if s.jobs, err = launcher.New(queue); err != nil {
		return nil, err
	}
	if err := node.Register("versus", s.jobs.Serve); err != nil {
		return nil, err
	}
	failed := make(chan error, 1)
	ctx, s.stop = context.WithCancel(ctx)
	s.running.Go(func() { failed <- node.Run(ctx) })
	select {
	case <-node.Ready():
		return s, nil
	case err := <-failed:
		s.stop()
		return nil, fmt.Errorf("the node has ended: %v", err)
	}
}

func (s *merosSystem) submit(ctx context.Context, first, end int, in args) error {
	tasks := make([]launcher.Task, end-first)
	for i := range tasks {
		var err error
		if tasks[i], err = work.Task(strconv.Itoa(first+i), in.numbered(first+i)); err != nil {
			return err
		}
	}
	return s.jobs.Enqueue(ctx, tasks...)
}

func (s *merosSystem) probe(ctx context.Context, number int) (time.Time, error) {
	return clock.Call(ctx, s.jobs, strconv.Itoa(number), args{N: number})
}

func (s *merosSystem) unfinished(ctx context.Context) (n int, err error) {
	counts, err := s.jobs.Count(ctx, job.Filter{})
	for _, c := range counts {
		for state, count := range c.States {
			if !state.Ended() {
				n += count
			} else if state != job.Succeeded {
				return 0, fmt.Errorf("%d jobs are %s", count, state)
			}
		}
	}
	return n, err
}

func (s *merosSystem) setPaused(ctx context.Context, paused bool) error {
	if paused {
		return s.jobs.PauseName(ctx, work.Name())
	}
	return s.jobs.ResumeName(ctx, work.Name())
}

func (s *merosSystem) close() {
	s.stop()
	s.running.Wait()
}
