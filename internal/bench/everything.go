package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/offer"
)

// maxGrowth is how much a cost may grow in a cluster of ten times the size.
const maxGrowth = 15

func everythingBenchmark() benchmark {
	return benchmark{
		name: "cluster/everything",
		what: "an election, a drain of a tenth and the loss of a rack with everything on, at two sizes: how the cost grows for ten times " +
			"the slaves, and the leader's longest step",
		goals: []goal{{key: "message_growth", most: true, limit: maxGrowth}, {key: "cpu_growth", most: true, limit: maxGrowth},
			{key: "handshakes_per_slave", most: true, limit: 0.3}, {key: "follower_kb_per_slave", most: true, limit: 30}, {key: "unreachable", most: true}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var o everythingOptions
			fs.StringVar(&o.sizes, "slaves", "1000,10000", "light slaves: one size, or two to compare")
			fs.IntVar(&o.instances, "instances", 10, "instances of open apps for each slave")
			fs.IntVar(&o.rack, "rack", 40, "slaves that are lost")
			fs.IntVar(&o.events, "events", 3, "how many of the events are played: the election, the drain, the loss")
			fs.BoolVar(&o.restart, "restart", false, "in the end, also kill and restart all masters")
			fs.DurationVar(&o.ping, "ping", 15*time.Second, "ping interval, the same at both sizes so that a loss takes as long")
			fs.DurationVar(&o.limit, "limit", 10*time.Minute, "how long one phase may take")
			return o.run
		},
	}
}

type everythingOptions struct {
	sizes                   string
	instances, rack, events int
	restart                 bool
	ping, limit             time.Duration
}

// A phaseCost is what the masters have spent on one event.
type phaseCost struct {
	election            bool
	took, cpu           time.Duration // by the clock; the leader's processor time
	longest             time.Duration // step since the election, by the clock: it includes waiting for a core
	messages, endpoints int64         // from and to slaves; sent to them, counting ports, guards and peers too
	handshakes          float64       // at the leader, for each slave
	dials               float64       // that reached any master, for each slave
	slavesShare         float64       // of the processor time of the masters and the light slaves
	unreachable         float64       // slaves that any master has marked so
	followerKB          float64       // for each slave, before any event
}

func (o *everythingOptions) run(ctx context.Context, r *report) error {
	var sizes []int
	for text := range strings.SplitSeq(o.sizes, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil || n < 20 || n > 60_000 || len(sizes) == 2 {
			return &badFlag{fmt.Sprintf("-slaves is %.60q (allowed: one or two numbers from 20 to 60000, such as 1000,10000)", o.sizes)}
		}
		if err := errors.Join(within("rack", o.rack, 1, n/5), within("instances", o.instances, 1, 12), within("events", o.events, 1, 3)); err != nil {
			return err
		}
		sizes = append(sizes, n)
	}
	var costs [][]phaseCost
	for _, n := range sizes {
		phases, err := o.play(ctx, r, n)
		if err != nil {
			return fmt.Errorf("%d slaves: %w", n, err)
		}
		costs = append(costs, phases)
	}
	last := costs[len(costs)-1]
	if len(sizes) == 2 {
		var messages, cpu float64
		for i, p := range last {
			messages = max(messages, float64(p.messages)/float64(costs[0][i].messages))
			cpu = max(cpu, float64(p.cpu)/float64(costs[0][i].cpu))
		}
		toTenfold := 10 * float64(sizes[0]) / float64(sizes[1])
		r.set("message_growth", messages*toTenfold)
		r.set("cpu_growth", cpu*toTenfold)
	} else {
		r.goals = r.goals[2:]
	}
	if o.restart {
		restart := last[o.events]
		r.set("restart_s", restart.took.Seconds())
		r.set("restart_dials_per_slave", restart.dials)
		r.set("restart_slaves_cpu_percent", 100*restart.slavesShare)
	}
	var unreachable float64
	for _, p := range last {
		if p.election {
			unreachable += p.unreachable
		}
	}
	r.set("handshakes_per_slave", last[0].handshakes)
	r.set("follower_kb_per_slave", last[0].followerKB)
	r.set("unreachable", unreachable)
	r.set("election_s", last[0].took.Seconds())
	r.set("election_cpu_s", last[0].cpu.Seconds())
	r.set("longest_step_ms", milliseconds(last[len(last)-1].longest))
	return nil
}

// play returns the costs of the events in a cluster of n slaves.
func (o *everythingOptions) play(ctx context.Context, r *report, n int) (costs []phaseCost, err error) {
	w := &everything{options: o, report: r, slaves: n}
	ctx, w.fail = context.WithCancelCause(ctx)
	defer func() { err = errors.Join(err, w.close()) }()
	if err := w.start(ctx); err != nil {
		return nil, errors.Join(err, context.Cause(ctx))
	}
	type event struct {
		name  string
		cause func(context.Context) error
	}
	events := []event{{"election", w.killLeader}, {"drain", w.drainTenth}, {"rack", w.loseRack}}[:o.events]
	if o.restart {
		events = append(events, event{"restart", w.restartMasters})
	}
	for _, event := range events {
		p, err := w.measure(ctx, event.cause)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", event.name, err)
		}
		r.print("%6d slaves, %-8s %6.1f s, %8d messages, %9d endpoints; leader: %6.2f s of CPU, longest step %4.0f ms, "+
			"%.2f handshakes a slave, %.0f unreachable; all masters: %.2f dials a slave; slaves: %.0f %% of the CPU",
			n, event.name, p.took.Seconds(), p.messages, p.endpoints, p.cpu.Seconds(), milliseconds(p.longest), p.handshakes, p.unreachable,
			p.dials, 100*p.slavesShare)
		costs = append(costs, p)
	}
	r.print("%6d slaves, jobs submitted: %d; elections that nobody caused: %d", n, w.jobs.Load(), w.masters.elections-w.elections)
	return costs, nil
}

// measure causes an event, and waits until the cluster has got over it.
func (w *everything) measure(ctx context.Context, cause func(context.Context) error) (p phaseCost, err error) {
	before, err := w.readMasters(ctx)
	if err != nil {
		return p, err
	}
	slavesBefore, err := w.slavesCPU()
	if err != nil {
		return p, err
	}
	began, earlier, elections := time.Now(), w.fleet(), w.elections

	if err := cause(ctx); err != nil {
		return p, err
	}
	if err := w.settle(ctx); err != nil {
		return p, err
	}

	took, now := time.Since(began), w.fleet()
	slavesAfter, errSlaves := w.slavesCPU()
	after, err := w.readMasters(ctx)
	leader, address := w.masters.procs[w.masters.last.child], w.masters.specs[w.masters.last.child].Listen
	p = phaseCost{election: w.elections != elections, took: took, cpu: after[leader].cpu - before[leader].cpu, longest: after[leader].longest,
		messages: now.messages - earlier.messages, endpoints: now.endpoints - earlier.endpoints,
		handshakes: float64(now.handshakes[address]-earlier.handshakes[address]) / float64(w.slaves),
		followerKB: float64(w.followerBytes) / 1000 / float64(w.slaves)}
	p.dials = float64(now.dials()-earlier.dials()) / float64(w.slaves)

	var mastersCPU time.Duration
	for master, reading := range after {
		p.unreachable += reading.unreachable - before[master].unreachable
		mastersCPU += reading.cpu - before[master].cpu
	}
	slavesCPU := slavesAfter - slavesBefore
	p.slavesShare = float64(slavesCPU) / float64(slavesCPU+mastersCPU)
	return p, errors.Join(err, errSlaves)
}

// readMasters has a reading for each process, so a master that restarts begins at zero.
func (w *everything) readMasters(ctx context.Context) (readings map[*child]masterReading, err error) {
	readings = map[*child]masterReading{}
	for i, child := range w.masters.procs {
		if child != nil && err == nil {
			readings[child], err = w.read(ctx, i)
		}
	}
	return readings, err
}

func (w *everything) killLeader(ctx context.Context) error {
	leader := w.masters.last.child
	if _, err := w.masters.kill(leader); err != nil {
		return err
	}
	w.masters.bury(leader)
	return w.awaitNewLeader(ctx)
}

// restartMasters kills the masters that still run, and starts all of them.
func (w *everything) restartMasters(ctx context.Context) error {
	for i, child := range w.masters.procs {
		if child == nil {
			continue
		}
		if _, err := w.masters.kill(i); err != nil {
			return err
		}
		w.masters.bury(i)
	}
	for i := range w.masters.procs {
		if err := w.masters.start(i); err != nil {
			return err
		}
	}
	return w.awaitNewLeader(ctx)
}

// awaitNewLeader waits until every slave has the next leader's view of the services.
func (w *everything) awaitNewLeader(ctx context.Context) error {
	w.elections = w.masters.elections + 1
	earlier := w.fleet().dials()
	return w.await(ctx, func() string {
		if w.masters.elections < w.elections {
			return "no master leads"
		}

		reign, fleet := w.masters.last.reign, w.fleet()
		var away, behind int
		for n, s := range fleet.slaves {
			switch {
			case w.lost[n]:
			case s.Registered < reign:
				away++
			case s.Compared < reign:
				behind++
			}
		}
		if away+behind == 0 {
			return ""
		}
		return fmt.Sprintf("%d slaves have not registered with the leader of reign %d, and %d more have no summary, after %d dials",
			away, reign, behind, fleet.dials()-earlier)
	})
}

// drainTenth drains a tenth of the slaves with private tasks, and a tenth of the others.
func (w *everything) drainTenth(ctx context.Context) error {
	slaves := w.fleet().slaves
	for _, s := range w.choose(w.slaves / 10) {
		w.drained[s] = true
		if err := w.retry(ctx, func() error { return w.operator.Drain(ctx, slaves[s].ID, offer.Drain{MaxGrace: -1}) }); err != nil {
			return err
		}
	}
	return nil
}

func (w *everything) loseRack(context.Context) error {
	for _, s := range w.choose(w.options.rack) {
		w.lost[s] = true
		if _, err := fmt.Fprintln(w.shards[s/shardSize], s); err != nil {
			return err
		}
	}
	return nil
}

// choose returns n slaves that are in use, of which a tenth have private tasks.
func (w *everything) choose(n int) (chosen []int) {
	var private, others []int
	for s, state := range w.fleet().slaves {
		switch {
		case w.drained[s] || w.lost[s]:
		case state.Admits >= 0:
			private = append(private, s)
		default:
			others = append(others, s)
		}
	}
	spread := func(from []int, n int) {
		for i := range n {
			chosen = append(chosen, from[i*len(from)/n])
		}
	}
	spread(private, max(n/10, 1))
	spread(others, n-len(chosen))
	return chosen
}

// settle waits until every service has its instances, none runs on a drained slave, and each slave
// with private tasks admits exactly the others.
func (w *everything) settle(ctx context.Context) error {
	return w.await(ctx, func() string {
		running, peers := 0, w.slaves-len(w.lost)-1
		for s, state := range w.fleet().slaves {
			services, admits := state.Services, state.Admits
			switch {
			case w.lost[s]:
				continue
			case w.drained[s] && services > 0:
				return fmt.Sprintf("slave %d is not drained", s)
			case admits >= 0 && admits != peers:
				return fmt.Sprintf("slave %d admits %d of %d others", s, admits, peers)
			}
			running += services
		}
		if running != w.services {
			return fmt.Sprintf("%d of %d instances run", running, w.services)
		}
		return ""
	})
}

// await polls until nothing is pending.
func (w *everything) await(ctx context.Context, pending func() string) error {
	for began, said := time.Now(), time.Now(); ; retry.Sleep(ctx, 50*time.Millisecond) {
		if err := errors.Join(w.masters.poll(), context.Cause(ctx)); err != nil {
			return err
		}
		what := pending()
		switch {
		case what == "":
			return nil
		case time.Since(began) > w.options.limit:
			return fmt.Errorf("after %v, %s", w.options.limit, what)
		case time.Since(said) > 20*time.Second:
			w.report.say("waiting: %s", what)
			said = time.Now()
		}
	}
}

// retry repeats a request that fails during an election, or while its framework is busy.
func (w *everything) retry(ctx context.Context, request func() error) error {
	for began := time.Now(); ; retry.Sleep(ctx, 100*time.Millisecond) {
		if err := request(); err == nil || ctx.Err() != nil || time.Since(began) > w.options.limit/4 {
			return err
		}
	}
}
