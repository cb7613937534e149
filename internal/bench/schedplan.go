package main

import (
	minheap "container/heap"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// shortRuns is how many times shorter the later runs of sched/plan are than the first.
const shortRuns = 5

// planBenchmark measures the planner in a master core alone: a full cluster, a long queue, and
// tasks that end and are replaced.
func planBenchmark() benchmark {
	return benchmark{name: "sched/plan", what: "the planner's cost in a full cluster with a long queue, and at a multiple of that size",
		goals: []goal{{key: "step_p99_ms", most: true, limit: 10}, {key: "bytes_per_unit", most: true, limit: 200},
			{key: "distinct_step_p99_ms", most: true, limit: 10}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			slaves := fs.Int("slaves", 10_000, "slaves; there is a framework for every 10, and 10 units wait for each")
			units := fs.Int("units", 10, "units in a demand")
			scale := fs.Int("scale", 10, "the second run is so many times as large; 1: no second run")
			prefer := fs.Bool("prefer", false, "repeat the first run with three tiers and a preference in every demand, and compare the costs")
			length := fs.Duration("time", 30*time.Second, "simulated time of the first run; the others get a fifth. Tasks run for 1 to 10 minutes")
			return func(ctx context.Context, r *report) error {
				if err := errors.Join(within("slaves", *slaves, 10, 100_000), within("units", *units, 1, 100), within("scale", *scale, 1, 10),
					within("time", int(length.Seconds()), 1, 3600)); err != nil {
					return err
				}
				first, err := runPlan(ctx, r, *slaves, *units, *length, false)
				if err != nil {
					return err
				}
				r.set("step_p99_ms", milliseconds(quantile(first.steps, 0.99)))
				r.set("step_max_ms", milliseconds(quantile(first.steps, 1)))
				r.set("bytes_per_unit", first.bytesPerUnit)
				r.set("cpus_in_use", first.used)
				r.set("planned_demands", float64(first.planned))
				if *prefer {
					ranked, err := runPlan(ctx, r, *slaves, *units, *length, true)
					if err != nil {
						return err
					}
					r.set("preferring_step_p99_ms", milliseconds(quantile(ranked.steps, 0.99)))
					r.set("preferring_cost", ranked.cost.Seconds()/first.cost.Seconds())
					r.goals = append(r.goals[:len(r.goals):len(r.goals)], goal{key: "preferring_cost", most: true, limit: 1.3})
				}
				// A simulated second of the other runs costs about ten times as much. By default they
				// still have thousands of ticks, and two rounds of explanations.
				short := *length / shortRuns
				// As many waiting tasks, of which no two share a demand or a time limit.
				distinct, err := runPlan(ctx, r, *slaves, 1, short, false)
				if err != nil {
					return err
				}
				r.set("distinct_step_p99_ms", milliseconds(quantile(distinct.steps, 0.99)))
				r.set("distinct_cpus_in_use", distinct.used)
				if *scale == 1 {
					return nil
				}
				second, err := runPlan(ctx, r, *slaves**scale, *units, short, false)
				if err != nil {
					return err
				}
				r.set("cost_growth", shortRuns*second.cost.Seconds()/first.cost.Seconds())
				r.goals = append(r.goals[:len(r.goals):len(r.goals)], goal{key: "cost_growth", most: true, limit: 1.5 * float64(*scale)})
				return nil
			}
		}}
}

type planFigures struct {
	steps        []time.Duration // of the Ticks, in which the planner runs
	cost         time.Duration   // of all Steps
	bytesPerUnit float64
	used         float64 // the share of the cpus, at the end
	planned      int     // demands with a plan, at the end
}

// planWorld plays slaves, frameworks and the registry around a core.
type planWorld struct {
	core     *mastercore.Core
	state    *registry.State
	now      time.Time
	random   *rand.Rand
	inbox    []mastercore.Event
	effects  []mastercore.Effect
	ends     taskEnds
	demands  map[offer.DemandID]*planDemand
	units    int
	serial   int
	replace  bool // a demand that is served is followed by another
	timed    bool
	launched int
	err      error
	planFigures

	preferences []offer.Constraint // of every unit
}

// byPrice takes a slave's first attribute for its tier.
type byPrice struct{}

func (byPrice) Tier(_ string, attributes []offer.Attribute) int {
	return int(attributes[0].Scalar.Float())
}

type planDemand struct {
	left     int
	each     resource.Resources
	duration time.Duration
}

type taskEnd struct {
	at        time.Time
	slave     mastercore.ConnID
	framework offer.FrameworkID
	task      offer.TaskID
}

type taskEnds []taskEnd

func (h taskEnds) Len() int           { return len(h) }
func (h taskEnds) Less(i, j int) bool { return h[i].at.Before(h[j].at) }
func (h taskEnds) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *taskEnds) Push(x any)        { *h = append(*h, x.(taskEnd)) }
func (h *taskEnds) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

func runPlan(ctx context.Context, r *report, slaves, units int, length time.Duration, prefer bool) (planFigures, error) {
	runtime.LockOSThread() // for threadCPU
	defer runtime.UnlockOSThread()
	w := &planWorld{state: registry.New(), now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), random: rand.New(rand.NewPCG(1, 2)),
		demands: map[offer.DemandID]*planDemand{}, units: units}
	w.state.Apply(registry.Entry{Commands: []registry.Command{{Key: registry.Key{1}, Op: &registry.Open{Cluster: "bench", Master: "m"}}}})
	var allocation allocator.Config
	if prefer {
		allocation.Tiers = byPrice{}
		w.preferences = []offer.Constraint{{Attribute: "disk", Op: offer.Equals, Value: "ssd"}}
	}
	w.core = mastercore.New(w.now, mastercore.Config{Allocator: allocator.New(allocation), Registry: w.state.View()})
	frameworks, total := slaves/10, resource.Must("cpus:8;mem:32768")
	for i := range slaves + frameworks {
		nonce := offer.UUID{1, byte(i), byte(i >> 8), byte(i >> 16)}
		slave := offer.Slave{Hostname: "host" + strconv.Itoa(i), Resources: total}
		if prefer {
			slave.Attributes = []offer.Attribute{{Name: "price", Scalar: new(resource.Units(int64(i % 3)))}, {Name: "disk", Text: []string{"ssd", "hdd"}[i%2]}}
		}
		var m message.Message = &message.SlaveRegister{Nonce: nonce, Slave: slave}
		if i >= slaves {
			role := []string{"role" + strconv.Itoa((i-slaves)/10)}
			m = &message.Subscribe{Nonce: nonce, Framework: offer.Framework{Name: "bench", Roles: role}, Suppressed: role}
		}
		w.send(mastercore.ConnID(i+1), m)
		w.settle()
	}
	// Fill the cluster with 40 tasks of two cpus for each framework.
	for i := range 4 * frameworks {
		w.declare(mastercore.ConnID(slaves+1+i%frameworks), 10, 2, false)
		w.settle()
	}
	before, waiting := heap(), 0
	for i := 0; waiting < 10*slaves; i, waiting = i+1, waiting+units {
		w.declareNext(mastercore.ConnID(slaves + 1 + i%frameworks))
	}
	w.run(ctx, w.now.Add(5*time.Second), false) // until each has been explained
	w.inbox, w.effects = nil, nil
	// This includes the few bytes that the players keep of each demand.
	w.bytesPerUnit = float64(heap()-before) / float64(waiting)
	// The tasks so far end evenly over the time that tasks take.
	for i := range w.ends {
		w.ends[i].at = w.now.Add(time.Duration(w.random.Int64N(int64(w.ends[i].at.Sub(w.now)))))
	}
	minheap.Init(&w.ends)
	w.replace, w.timed, w.launched = true, true, 0
	w.run(ctx, w.now.Add(length), true)
	f := w.core.Look().Figures()
	w.used = f.Used.Get(resource.CPUs).Float() / f.Total.Get(resource.CPUs).Float()
	for _, q := range w.core.Look().Queue() {
		if q.State == offer.DemandPlanned {
			w.planned++
		}
	}
	r.print("%d slaves, %d frameworks, %d units waiting in %d demands: %d tasks launched, %.1f %% of the cpus in use, %d ticks, %v in all steps",
		slaves, frameworks, f.WaitingUnits, f.Demands, w.launched, 100*w.used, len(w.steps), w.cost.Round(time.Millisecond))
	if w.launched == 0 && w.err == nil {
		w.err = errors.New("no task was launched: raise -time")
	}
	return w.planFigures, errors.Join(w.err, ctx.Err(), w.core.Check())
}

func (w *planWorld) send(conn mastercore.ConnID, m message.Message) {
	w.inbox = append(w.inbox, mastercore.Received{Conn: conn, Message: m})
}

// declareNext declares units of one, two or four cpus; every fourth demand is a gang.
func (w *planWorld) declareNext(conn mastercore.ConnID) {
	w.declare(conn, w.units, 1<<w.random.IntN(3), w.random.IntN(4) == 0)
}

func (w *planWorld) declare(conn mastercore.ConnID, count int, cpus int64, gang bool) {
	w.serial++
	id := offer.DemandID(strconv.Itoa(w.serial))
	d := &planDemand{left: count, duration: time.Duration(60+w.random.IntN(540))*time.Second + time.Duration(w.serial)*time.Microsecond,
		each: resource.Resources{resource.NewScalar(resource.CPUs, resource.Units(cpus)), resource.NewScalar(resource.Mem, resource.Units(2048*cpus))}}
	w.demands[id] = d
	w.send(conn, &message.Demands{Declare: []offer.Demand{{ID: id, Gang: gang, MaxDuration: d.duration, Units: []offer.Unit{{Resources: d.each, Count: count, Preferences: w.preferences}}}}})
}

// run lets time pass, with or without tasks ending.
func (w *planWorld) run(ctx context.Context, until time.Time, ending bool) {
	for w.settle(); ctx.Err() == nil && w.err == nil; w.settle() {
		next := w.core.Deadline()
		if ending && len(w.ends) > 0 && w.ends[0].at.Before(next) {
			next = w.ends[0].at
		}
		if next.After(until) {
			w.now = until
			return
		}
		w.now = next
		for ending && len(w.ends) > 0 && !w.ends[0].at.After(w.now) {
			e := minheap.Pop(&w.ends).(taskEnd)
			w.send(e.slave, &message.StatusUpdate{Framework: e.framework, Latest: offer.Finished, Status: &offer.Status{TaskID: e.task, State: offer.Finished}})
		}
	}
}

// settle steps the core until it has nothing more to do now.
func (w *planWorld) settle() {
	for {
		for i := 0; i < len(w.inbox); i++ {
			w.step(w.inbox[i])
		}
		clear(w.inbox)
		w.inbox = w.inbox[:0]
		if w.core.Deadline().After(w.now) {
			return
		}
		w.step(mastercore.Tick{})
	}
}

// stepClock is the thread's CPU time where the system tells it, so that other processes do not count.
func stepClock() time.Duration {
	if t, ok := threadCPU(); ok {
		return t
	}
	return time.Duration(time.Now().UnixNano())
}

func (w *planWorld) step(ev mastercore.Event) {
	var start time.Duration
	if w.timed { // reading the clock is a system call
		start = stepClock()
	}
	w.effects = w.core.Step(w.now, ev, w.effects[:0])
	if w.timed {
		took := stepClock() - start
		w.cost += took
		if _, tick := ev.(mastercore.Tick); tick {
			w.steps = append(w.steps, took)
		}
	}
	for _, e := range w.effects {
		switch e := e.(type) {
		case mastercore.Propose:
			results := w.state.Apply(registry.Entry{Reign: 1, Commands: e.Commands})
			w.inbox = append(w.inbox, mastercore.Committed{Token: e.Token, Results: results})
		case mastercore.Send:
			w.receive(e.Conn, e.Message)
		}
	}
}

func (w *planWorld) receive(conn mastercore.ConnID, m message.Message) {
	switch m := m.(type) {
	case *message.Ping:
		w.send(conn, &message.Pong{})
	case *message.Error:
		w.err = fmt.Errorf("the master refused a call: %s", m.Message)
	case *message.Launch:
		for _, t := range m.Tasks {
			w.launched++
			minheap.Push(&w.ends, taskEnd{w.now.Add(t.MaxCompletion - time.Second), conn, m.Framework.ID, t.ID})
		}
	case *message.Offers:
		for _, o := range m.Offers {
			d := w.demands[o.Demand]
			tasks := make([]offer.Task, o.Units[0])
			for i := range tasks {
				d.left--
				tasks[i] = offer.Task{ID: offer.TaskID(string(o.Demand) + "." + strconv.Itoa(d.left)), Function: "work", Resources: d.each, MaxCompletion: d.duration}
			}
			w.send(conn, &message.Accept{Last: true, Offers: []offer.OfferID{o.ID}, Operations: []offer.Operation{offer.Launch(tasks...)}})
			if d.left == 0 {
				delete(w.demands, o.Demand)
				if w.replace {
					w.declareNext(conn)
				}
			}
		}
	}
}

// heap is what is in use after everything else was collected.
func heap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
