package sched

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// DayStats are the figures of a busy day.
type DayStats struct {
	Tasks, Kills int
	Lost         float64 // the part of all cpu time that preempted tasks had used
	Utilization  float64 // of the cpus, after the first minute
	// Waits are those of the jobs that their roles' guarantees covered on arrival, in ascending order.
	Waits       []time.Duration
	Promised    int           // planned starts that were checked
	StepWork    int           // the most questions to the allocator in one step of the master
	LongestStep time.Duration // zero without a clock
	MasterTime  time.Duration // of all steps; zero without a clock
	Broken      []string      // the first breach of each rule
}

// lookEvery is the time between two checks of the rules.
const lookEvery = 10 * time.Second

// registersWithin is how long a new slave or launcher takes to register.
const registersWithin = 7 * time.Second

// A dayRun is one day being played.
type dayRun struct {
	*Day
	*cluster
	DayStats
	clock       func() time.Duration
	launcherOf  map[string]*launcher.Launcher // by role
	settings    map[string]dayRole
	progress    []jobProgress
	slaveState  []slaveState
	preempted   map[offer.TaskID]bool
	questions   int // to the allocator in the current step
	longestPass int // the most ticks before the master came to rest
}

// PlayDay plays a day, and checks the rules in busy_rules.go. clock times the master's steps, and may be nil.
func PlayDay(ctx context.Context, d *Day, clock func() time.Duration) (DayStats, error) {
	r, err := playDay(ctx, d, clock, nil)
	return r.DayStats, err
}

func playDay(ctx context.Context, d *Day, clock func() time.Duration, plant *sim.Plant) (*dayRun, error) {
	r := &dayRun{Day: d, clock: clock, launcherOf: map[string]*launcher.Launcher{}, settings: map[string]dayRole{},
		progress: make([]jobProgress, len(d.jobs)), slaveState: make([]slaveState, len(d.slaves)), preempted: map[offer.TaskID]bool{}}
	if err := r.start(ctx, plant); err != nil {
		return r, err
	}
	r.schedule()

	for r.now() < d.length {
		if err := r.advance(r.now() + lookEvery); err != nil {
			return r, err
		}
		r.look()
	}
	r.sumUp()
	return r, nil
}

func (r *dayRun) start(ctx context.Context, plant *sim.Plant) error {
	cfg := sim.Config{Seed: 1, Masters: 1, Slaves: -1, Frameworks: -1, Faults: sim.NoFaults, MaxSteps: 1 << 40, Runs: runTime,
		PingInterval: mastercore.MesosPingInterval, CheckEvery: 50_000, Witness: r.newWitness, NewAllocator: r.newAllocator, Plant: plant}
	if r.failover > 0 {
		cfg.Masters = 3
	}
	r.cluster = &cluster{ctx: ctx, world: sim.New(cfg)}
	r.world.Calm()

	for i, s := range r.slaves {
		if i > 0 && s.wave > r.slaves[i-1].wave {
			r.world.Advance(registersWithin)
		}
		r.world.AddSlave(sim.Machine{Resources: s.resources(), Attributes: []offer.Attribute{{Name: "rack", Text: s.rack}}})
	}
	r.world.Advance(registersWithin)

	for _, role := range r.roles {
		r.settings[role.name] = role
		quota := message.Operate{Verb: message.VerbSetQuota, Role: role.name, Force: true,
			Guarantee: role.guarantee.resources().Quantities(), Limit: role.limit.resources().Quantities()}
		for _, op := range []message.Operate{quota, {Verb: message.VerbSetPreempt, Role: role.name, Preempt: role.mode}} {
			if err := r.world.Operate(op); err != nil {
				return fmt.Errorf("set role %s: %w", role.name, err)
			}
		}
	}
	for _, j := range r.jobs {
		if r.launcherOf[j.role] != nil {
			continue
		}
		if err := r.addLauncher(j.role, time.Hour); err != nil {
			return err
		}
		r.launcherOf[j.role] = r.launchers[len(r.launchers)-1]
	}

	r.began = r.world.Now().Add(registersWithin)
	return r.advance(0)
}

func (r *dayRun) schedule() {
	for i, j := range r.jobs {
		r.world.After(j.at, func() {
			if err := r.submit(i); err != nil {
				r.breaks("setup", "job %d is refused: %v", i, err)
			}
		})
	}
	for _, d := range r.drains {
		r.world.After(d.at, func() {
			r.world.DrainSlave(d.slave, drainLasts)
			r.slaveState[d.slave].drainedUntil = d.at + drainLasts
		})
	}
	if r.failover > 0 {
		r.world.After(r.failover, func() { r.world.KillLeader(5 * time.Second) })
	}
}

func (r *dayRun) submit(job int) error {
	j, name := &r.jobs[job], fmt.Sprint("j", job)
	t := launcher.Task{Task: sleeper("", job, cmp.Or(j.runs, 2*r.length), j.resources())}
	// Tasks share a demand only if their graces are equal.
	t.Task.Kill.Grace = cmp.Or(j.grace, offer.DefaultKillGrace) - time.Duration(job)*time.Microsecond
	if j.grace > 0 {
		t.Task.Name = sim.StubbornTask
	}
	if j.limited {
		t.Task.MaxCompletion = j.runs + j.early + Margin
	}
	if j.custom != "" {
		t.Task.Resources = t.Task.Resources.Add(resource.Must(j.custom + ":1"))
	}
	if j.service {
		t.Task.Endless = true
		t.Task.Budget = offer.Budget{Name: name, MinRunning: j.budget}
	}
	if j.rack != "" || j.together {
		t.Constraints = []launcher.Constraint{{Field: "rack", Op: launcher.Cluster, Value: j.rack}}
	}
	if j.together {
		t.Set = name
	}
	if !j.gang {
		t.Priority = j.priority
	}

	tasks := slices.Repeat([]launcher.Task{t}, j.count)
	for i := range tasks {
		tasks[i].Task.ID = offer.TaskID(fmt.Sprint(name, "-", i))
	}
	if j.gang {
		return r.launcherOf[j.role].SubmitGroup(launcher.Group{ID: name, Tasks: tasks, Priority: j.priority})
	}
	return r.launcherOf[j.role].Submit(tasks...)
}

// breaks records the first breach of a rule.
func (r *dayRun) breaks(rule, format string, args ...any) {
	if !slices.ContainsFunc(r.Broken, func(text string) bool { return strings.HasPrefix(text, rule+":") }) {
		r.Broken = append(r.Broken, fmt.Sprintf("%s: at %v, %s", rule, r.now().Round(time.Second), fmt.Sprintf(format, args...)))
	}
}

// inLineage reports whether the settings of a role, or of one above it, pass a test.
func (r *dayRun) inLineage(role string, test func(dayRole) bool) bool {
	passes := func(name string) bool { return test(r.settings[name]) }
	return passes(role) || slices.ContainsFunc(resource.RoleAncestors(role), passes)
}

// waitOf returns how long it took until a job's tasks had all started, or how long it has waited so far.
func (r *dayRun) waitOf(job int) time.Duration {
	return cmp.Or(r.progress[job].allStarted, r.now()) - r.jobs[job].at
}

func (r *dayRun) sumUp() {
	var all, lost, used, capacity float64
	for _, p := range r.processes() {
		job := jobOf(p.Task)
		cpus, from, until := float64(r.jobs[job].cpus), p.Began.Sub(r.began), r.now()
		if !p.Ended.IsZero() {
			until = p.Ended.Sub(r.began)
		}
		r.Tasks++
		all += cpus * (until - from).Seconds()
		used += cpus * max(0, until-max(from, time.Minute)).Seconds()
		if r.preempted[p.Task.ID] {
			lost += cpus * (until - from).Seconds()
			r.Kills++
			r.progress[job].kills++
		}
	}
	for _, s := range r.slaves {
		capacity += float64(s.cpus) * (r.now() - time.Minute).Seconds()
	}
	r.Lost = lost / max(all, 1)
	r.Utilization = used / max(capacity, 1)

	for job := range r.jobs {
		if r.progress[job].covered {
			r.Waits = append(r.Waits, r.waitOf(job))
		}
	}
	slices.Sort(r.Waits)
}
