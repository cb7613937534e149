package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/meros-project/meros"
	queue "github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
)

func replicaBenchmark() benchmark {
	return benchmark{
		name:  "e2e/replicas",
		what:  "seconds from the start of three empty replicas with a secret to the first result of a function",
		goals: []goal{{key: "first_result_s", most: true, limit: 5}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			rounds := fs.Int("rounds", 5, "clusters to found; the figure is the median")
			return func(ctx context.Context, r *report) error { return measureFoundings(ctx, r, *rounds) }
		},
	}
}

func measureFoundings(ctx context.Context, r *report, rounds int) error {
	if err := atLeast("rounds", rounds, 1); err != nil {
		return err
	}
	var seconds []float64
	for i := range rounds {
		took, err := foundAndCall(ctx, r)
		if err != nil {
			return err
		}
		r.say("round %d: %v", i+1, took.Round(time.Millisecond))
		seconds = append(seconds, took.Seconds())
	}
	r.set("first_result_s", median(seconds))
	r.set("slowest_s", slices.Max(seconds))
	return nil
}

// foundAndCall runs three replicas with default settings in this process, until a call has its result.
func foundAndCall(ctx context.Context, r *report) (took time.Duration, err error) {
	dir, err := meros.TempDir("meros-bench-")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	cfg := meros.Config{Secret: rand.Text() + rand.Text(), Logger: r.logger()}
	cfg.Slave.Leave = true
	listeners := make([]net.Listener, 3)
	for i := range listeners {
		if listeners[i], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return 0, err
		}
		defer listeners[i].Close()
		cfg.Masters = append(cfg.Masters, listeners[i].Addr().String())
	}

	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	began := time.Now()
	var jobs *queue.Launcher
	for i, ln := range listeners {
		cfg.Dir = filepath.Join(dir, strconv.Itoa(i))
		cfg.Master.Listener = ln
		node, err := meros.New(cfg)
		if err != nil {
			return 0, err
		}
		if jobs, err = queue.New(queue.Config{Store: store.InCluster()}); err != nil {
			return 0, err
		}
		if err := node.Register("jobs", jobs.Serve); err != nil {
			return 0, err
		}
		running.Go(func() { fail(node.Run(ctx)) })
	}
	sum, err := addition.Call(ctx, jobs, "first", operands{1, 2})
	if err != nil {
		return 0, errors.Join(err, context.Cause(ctx))
	}
	if sum != 3 {
		return 0, fmt.Errorf("the sum of 1 and 2 came back as %d", sum)
	}
	return time.Since(began), nil
}
