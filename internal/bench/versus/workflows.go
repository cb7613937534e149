package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/meros-project/meros/framework/task"
)

// An engine runs workflows whose steps follow each other. Each step adds one to the result of the last.
type engine struct {
	run   func(ctx context.Context, id string, steps int) (int, error)
	close func()
}

// engines has DBOS first, because the others are compared with it.
var engines = []struct {
	name  string
	start func(ctx context.Context, dir string) (engine, error)
}{{"dbos", startDBOS}, {"scheduled", merosEngine(scheduledChain)}, {"local", merosEngine(localChain)}}

// A shape is a column of the comparison. Its divisor is that of the number of steps in a round.
type shape struct{ steps, atOnce, divisor int }

var shapes = []shape{{3, 64, 1}, {20, 16, 1}, {200, 16, 1}, {200, 1, 4}}

func (s shape) String() string { return fmt.Sprintf("%dx%d", s.steps, s.atOnce) }

var (
	increment      = task.Func("increment", func(_ context.Context, n int) (int, error) { return n + 1, nil })
	scheduledChain = chain("scheduled", false)
	localChain     = chain("local", true)
)

func chain(name string, local bool) *task.Function[int, int] {
	options := manyAtOnce
	options.Local = local
	step := increment.With(options)
	return task.Workflow(name, func(ctx context.Context, steps int) (n int, err error) {
		for i := range steps {
			if n, err = step.Start(ctx, strconv.Itoa(i), n).Wait(); err != nil {
				return 0, err
			}
		}
		return n, nil
	}).With(manyAtOnce)
}

func merosEngine(workflow *task.Function[int, int]) func(context.Context, string) (engine, error) {
	return func(ctx context.Context, dir string) (engine, error) {
		node, err := startMeros(ctx, dir, true) // DBOS keeps every step too
		if err != nil {
			return engine{}, err
		}
		jobs := node.(*merosSystem).jobs
		run := func(ctx context.Context, id string, steps int) (int, error) {
			return workflow.Call(ctx, jobs, id, steps)
		}
		return engine{run, node.close}, nil
	}
}

// compareWorkflows reports each engine's steps a second, its processor time for a step, and the ratio of
// that time to DBOS'.
func (o options) compareWorkflows(ctx context.Context, dir string, report func(figure string)) error {
	dbosCost := map[shape]float64{}
	for _, e := range engines {
		if o.only != "" && o.only != e.name {
			continue
		}
		own := filepath.Join(dir, e.name)
		if err := os.Mkdir(own, 0o755); err != nil {
			return err
		}
		running, err := e.start(ctx, own)
		if err != nil {
			return fmt.Errorf("start %s: %w", e.name, err)
		}
		err = o.measureEngine(ctx, running, func(s shape, rate, cost float64) {
			report(fmt.Sprintf("%s_%v_per_s=%.0f", e.name, s, rate))
			report(fmt.Sprintf("%s_%v_cpu_ms=%.2f", e.name, s, cost))
			if e.name == "dbos" {
				dbosCost[s] = cost
			} else if dbosCost[s] > 0 {
				report(fmt.Sprintf("%s_%v_cpu_ratio=%.2f", e.name, s, cost/dbosCost[s]))
			}
		})
		running.close()
		if err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
	}
	return nil
}

func (o options) measureEngine(ctx context.Context, e engine, report func(s shape, rate, cost float64)) error {
	if _, _, err := e.round(ctx, "warm-up", shapes[0], 0); err != nil {
		return err
	}
	for _, s := range shapes {
		if o.load != "" && o.load != s.String() {
			continue
		}
		rates, costs := make([]float64, o.rounds), make([]float64, o.rounds)
		for i := range rates {
			var err error
			if rates[i], costs[i], err = e.round(ctx, fmt.Sprint(s, "-", i), s, o.steps/s.divisor); err != nil {
				return fmt.Errorf("%v: %w", s, err)
			}
		}
		report(s, median(rates), median(costs))
	}
	return nil
}

// round runs about so many steps, and returns their number a second and the processor milliseconds for each.
func (e engine) round(ctx context.Context, name string, s shape, steps int) (rate, cost float64, err error) {
	workflows := max(steps/s.steps, s.atOnce)
	var next atomic.Int64
	began, usedBefore := time.Now(), processorTime()
	group, ctx := errgroup.WithContext(ctx)
	for range s.atOnce {
		group.Go(func() error {
			for i := next.Add(1); i <= int64(workflows); i = next.Add(1) {
				n, err := e.run(ctx, fmt.Sprint(name, "-", i), s.steps)
				if err != nil {
					return err
				}
				if n != s.steps {
					return fmt.Errorf("a workflow of %d steps has returned %d", s.steps, n)
				}
			}
			return nil
		})
	}
	err = group.Wait()

	done := float64(workflows * s.steps)
	return done / time.Since(began).Seconds(), 1000 * (processorTime() - usedBefore).Seconds() / done, err
}

// processorTime returns what this process and its descendants have used, including those that have ended.
func processorTime() (used time.Duration) {
	const (
		tick      = 10 * time.Millisecond
		firstTime = 11 // after the command's name: utime, stime, cutime and cstime
	)
	for _, id := range ownProcesses() {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", id.PID)) // it may have ended
		fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
		for i := firstTime; i < firstTime+4 && i < len(fields); i++ {
			ticks, _ := strconv.Atoi(string(fields[i]))
			used += time.Duration(ticks) * tick
		}
	}
	return used
}
