package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
)

func rolloutBenchmark() benchmark {
	return benchmark{
		name:  "jobs/rollout",
		what:  "waiting calls have a field that the old build lacks: the cost of each decline, the rate of other calls, and the rollout's end",
		goals: []goal{{key: "parked_ratio", limit: 0.8}, {key: "attempts", most: true, limit: 3}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			b := rolloutBench{parkedBench{function: newGreet.Name()}}
			fs.IntVar(&b.workflows, "waiting", 100_000, "calls with the new field")
			fs.IntVar(&b.calls, "calls", 50_000, "calls of the same function without it, in each of three rounds")
			return b.run
		},
	}
}

// The names of the two builds.
const lacksLang, hasLang = "lacks-lang", "has-lang"

// A greeting is an operands with a new field, so that the old build reads one as the other.
type greeting struct {
	operands
	Lang string
}

var (
	oldGreet = task.Func("greet", func(_ context.Context, in operands) (int, error) { return in.A + in.B, nil })
	newGreet = task.Func("greet", func(context.Context, greeting) (int, error) { return ranOnNewBuild, nil })
)

const ranOnNewBuild = -1

type rolloutBench struct{ parkedBench }

// run has the cluster of jobs/parked. Processor time is that of the masters and the launcher, which
// share this process. The slaves of the two builds have their own.
func (b *rolloutBench) run(ctx context.Context, r *report) (err error) {
	if err := errors.Join(atLeast("waiting", b.workflows, 1), atLeast("calls", b.calls, 1)); err != nil {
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

	return b.withBuild(ctx, lacksLang, func() error {
		aloneRate, aloneCost, err := b.callsWithoutField(ctx, r, "alone")
		if err != nil {
			return err
		}
		r.set("call_cpu_us", aloneCost)
		if err := b.declineAll(ctx, r); err != nil {
			return err
		}
		rate, cost, err := b.callsWithoutField(ctx, r, "beside parked calls")
		if err != nil {
			return err
		}
		r.set("parked_ratio", rate/aloneRate)
		r.set("parked_cpu_ratio", cost/aloneCost)
		return b.withBuild(ctx, hasLang, func() error { return b.finishAll(ctx, r) })
	})
}

// callsWithoutField returns the medians of their rate, and of the microseconds of processor time for each.
func (b *rolloutBench) callsWithoutField(ctx context.Context, r *report, phase string) (rate, cost float64, err error) {
	var rates, costs []float64
	for range 3 {
		round, err := b.batch(ctx, oldGreet.With(b.options), b.calls, 2000)
		if err != nil {
			return 0, 0, err
		}
		r.say("%s: %s", phase, round)
		rates = append(rates, round.rate())
		costs = append(costs, float64(round.cpu.Microseconds())/float64(b.calls))
	}
	return median(rates), median(costs), nil
}

// declineAll lets the calls wait, and then reach the old build all at once.
func (b *rolloutBench) declineAll(ctx context.Context, r *report) error {
	if err := b.jobs.PauseName(ctx, b.function); err != nil {
		return err
	}
	f := newGreet.With(b.options)
	if err := b.eachWorkflow(func(id string) error { return f.Submit(ctx, b.jobs, id, greeting{Lang: "de"}) }); err != nil {
		return err
	}

	began, cpu := time.Now(), cpuTime()
	if err := b.jobs.ResumeName(ctx, b.function); err != nil {
		return err
	}
	if err := b.awaitCount(ctx, func(c job.Count) bool { return c.Parked == b.workflows }); err != nil {
		return err
	}
	r.set("all_parked_s", time.Since(began).Seconds())
	r.set("decline_cpu_us", float64((cpuTime()-cpu).Microseconds())/float64(b.workflows))
	return nil
}

// finishAll waits for the calls while both builds run, and checks that none has lost its field.
func (b *rolloutBench) finishAll(ctx context.Context, r *report) error {
	began := time.Now()
	var attempts atomic.Int64
	err := b.eachWorkflow(func(id string) error {
		result, err := b.jobs.Wait(ctx, id)
		if err != nil {
			return err
		}
		attempts.Add(int64(result.Attempts))
		if out, err := newGreet.Result(result); err != nil || out != ranOnNewBuild {
			return cmp.Or(err, fmt.Errorf("call %s has run on the old build", id))
		}
		return nil
	})
	r.set("all_ended_s", time.Since(began).Seconds())
	r.set("attempts", float64(attempts.Load())/float64(b.workflows))
	return err
}
