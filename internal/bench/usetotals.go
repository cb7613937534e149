package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/api/top"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func useBenchmark() benchmark {
	return benchmark{
		name:  "master/use",
		what:  "the leader's processor time for the slaves' totals of measured use, in percent of a core, and how many slaves top of one app asks",
		goals: []goal{{key: "totals_cpu_percent", most: true, limit: 2}, {key: "needlessly_asked", most: true, limit: 0}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o useOptions
			fs.IntVar(&o.slaves, "slaves", 10_000, "light slaves, each of which reports three roles")
			fs.IntVar(&o.rounds, "rounds", 5, "pairs of phases, without and with reports")
			fs.DurationVar(&o.phase, "phase", 15*time.Second, "length of a phase; best a multiple of the ping interval")
			return o.run
		},
	}
}

type useOptions struct {
	slaves, rounds int
	phase          time.Duration
}

// fleetUse makes light slaves report use. They do not if it is nil.
type fleetUse struct {
	report  atomic.Pointer[message.UseReport] // nil while they send none
	queries atomic.Int64
}

func (u *fleetUse) program() *message.Program {
	if u == nil {
		return nil
	}
	return &message.Program{Features: message.FeatureUse}
}

// pong has a report if one is due. A real slave samples every 5 s at most.
func (u *fleetUse) pong(sampled *time.Time) *message.Pong {
	round := time.Now().Truncate(5 * time.Second)
	if u == nil || !round.After(*sampled) {
		return &message.Pong{}
	}
	*sampled = round
	return &message.Pong{Use: u.report.Load()}
}

func (u *fleetUse) answer(q *message.UseQuery) *message.UseAnswer {
	u.queries.Add(1)
	return &message.UseAnswer{Seq: q.Seq, Containers: slices.Repeat([]message.ContainerUse{{Measured: true, Use: typicalUse()}}, len(q.Containers))}
}

func typicalUse() message.Use {
	return message.Use{Tasks: 1, MicroCPUs: 750_000, RequestedMicroCPUs: 1e6, Memory: 5 << 30, RequestedMemory: 8 << 30, Periods: 900, ThrottledPeriods: 20}
}

// run starts three masters as processes. They learn of the tasks in a failover, as in e2e/recover.
func (o *useOptions) run(ctx context.Context, r *report) (err error) {
	if err := errors.Join(atLeast("slaves", o.slaves, 1), atLeast("rounds", o.rounds, 1)); err != nil {
		return err
	}
	if o.phase < 6*time.Second {
		return fmt.Errorf("-phase is %v (allowed: at least 6s, in which every slave reports)", o.phase)
	}
	use, size := new(fleetUse), resource.Must("cpus:1;mem:8192")
	world, err := startWorld(ctx, r, fleetConfig{slaves: o.slaves, spread: 3 * time.Second, seed: 1, resources: size.Add(size), use: use})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, world.close()) }()
	if err := world.fleet.load(func(i int, slave offer.SlaveID) []message.SlaveTask {
		return []message.SlaveTask{runningTask(i, world.sink.session.ID(), slave, size)}
	}); err != nil {
		return err
	}
	if _, err := world.failover(ctx); err != nil {
		return err
	}
	if err := errors.Join(world.checkTasks(ctx, o.slaves), world.sink.session.Suppress()); err != nil {
		return err
	}
	c, err := client.New(client.Config{Masters: []string{world.masters.addresses()[world.leader.child]}})
	if err != nil {
		return err
	}
	defer c.Close()
	if err := o.measureTotals(ctx, r, c, use, world.masters.procs[world.leader.child].Pid()); err != nil {
		return err
	}
	use.queries.Store(0)
	var app top.Result
	err = c.Do(ctx, http.MethodGet, "/top?name=name-00000", nil, &app)
	r.set("app_slaves", float64(len(app.Rows)))
	r.set("needlessly_asked", float64(use.queries.Load())-float64(len(app.Rows)))
	return err
}

// measureTotals compares idle phases with phases in which the slaves report and the sums are read once.
func (o *useOptions) measureTotals(ctx context.Context, r *report, c *client.Client, use *fleetUse, leader int) error {
	totals := &message.UseReport{}
	for _, role := range []string{"shop/web", "research", "batch"} {
		totals.Roles = append(totals.Roles, message.NamedUse{Name: role, Use: typicalUse()})
	}
	var failure error
	spent := func(during func()) float64 {
		before, errBefore := processCPU(leader)
		during()
		after, errAfter := processCPU(leader)
		failure = errors.Join(failure, errBefore, errAfter)
		return (after - before).Seconds()
	}
	wait := func() { retry.Sleep(ctx, o.phase) }
	read := func() {
		var sums top.Result
		if err := c.Do(ctx, http.MethodGet, "/top?by=roles", nil, &sums); err != nil {
			failure = err
		} else if len(sums.Missing) > 0 {
			failure = errors.New(sums.Warnings()[0])
		}
	}
	var idle, extra, reads []float64
	for range o.rounds {
		use.report.Store(nil)
		without := spent(wait)
		use.report.Store(totals)
		with := spent(wait)
		reading := spent(read)
		if failure != nil {
			return failure
		}
		r.say("processor seconds: %.3f without reports, %.3f with them, %.3f to read the sums", without, with, reading)
		idle = append(idle, without)
		extra = append(extra, with+reading-without)
		reads = append(reads, reading)
	}
	median := func(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
	r.set("idle_cpu_percent", 100*median(idle)/o.phase.Seconds())
	r.set("totals_cpu_percent", 100*median(extra)/o.phase.Seconds())
	r.set("read_cpu_ms", 1000*median(reads))
	return nil
}
