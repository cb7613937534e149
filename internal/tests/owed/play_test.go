package owed

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/sim/driven"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	// lookEvery is the time between two looks at the cluster.
	lookEvery = 5 * time.Second
	// A world ends once it has been still for stillFor, and after longest unless it still preempts.
	stillFor, longest = 90 * time.Second, 20 * time.Minute
)

// A failure is a broken rule.
type failure struct {
	rule string
	at   time.Duration
	text string
}

func (f *failure) String() string {
	return fmt.Sprintf("rule %s, at %v: %s", f.rule, f.at.Round(time.Millisecond), f.text)
}

// A run is one world being played.
type run struct {
	state
	cluster   *sim.World
	began     time.Time
	launchers map[string]*launcher.Launcher // by role
	failed    *failure
	log       []event
	tally     tally

	submitted  []bool        // by work
	ended      []int         // tasks, by work
	pending    int           // scheduled changes that have not happened yet
	lateRoles  []role        // that are not set yet
	lastQuota  time.Duration // when the last of those was set
	lastChange time.Duration
	lastEnd    [kinds]time.Duration // of a task that held each kind, by itself
	observed
	waits  []wait // by work
	untrue map[string]time.Duration
	// heldSince is since when each demand has waited within a guarantee that preempts.
	heldSince map[offer.DemandID]time.Duration
	// explained is the version at which the explanations were last checked, at explainedAt.
	explained   int
	explainedAt time.Duration
	keptRule
}

// play runs a world until it is still, or a rule is broken.
func play(w *world, plant *sim.Plant) *run {
	r := &run{launchers: map[string]*launcher.Launcher{}, tally: tally{}, submitted: make([]bool, len(w.work)), ended: make([]int, len(w.work)),
		waits: make([]wait, len(w.work)), observed: newObserved()}
	r.state = state{tree: newTree(w), w: w, waiting: make([]int, len(w.work))}
	for _, k := range w.work {
		r.roleOf = append(r.roleOf, r.number(k.role))
	}
	r.startCluster(plant)
	r.startLaunchers()
	r.cluster.Advance(6 * time.Second) // slaves start within five
	r.began = r.cluster.Now()
	r.schedule()

	r.cluster.Advance(lookEvery / 2) // look between changes, not at them
	for r.failed == nil && !r.over() {
		r.setLateRoles()
		r.awaitAnswers()
		r.look()
		r.cluster.Advance(lookEvery)
		if v := r.cluster.Failed(); v != nil {
			r.fail("simulator", "%v", v)
		}
	}
	return r
}

func (r *run) clock() time.Duration { return r.cluster.Now().Sub(r.began) }

func (r *run) fail(rule, format string, args ...any) {
	if r.failed == nil {
		r.failed = &failure{rule, r.clock(), fmt.Sprintf(format, args...)}
	}
}

func (r *run) must(err error) {
	if err != nil {
		r.fail("setup", "%v", err)
	}
}

// awaitAnswers lets the grants that are on their way become tasks, because the books know only tasks.
func (r *run) awaitAnswers() {
	const steps, step = 10, 5 * time.Millisecond
	for i := 0; i < steps && hasGrants(r.cluster.Leading()); i++ {
		r.cluster.Advance(step)
	}
}

func hasGrants(view *mastercore.View) bool {
	if view == nil {
		return false
	}
	for o := range view.Offers() {
		if o.Demand != "" {
			return true
		}
	}
	return false
}

// look checks the rules that do not belong to one event.
func (r *run) look() {
	view := r.cluster.Leading()
	if !r.complete(view) {
		clear(r.waits)
		clear(r.untrue)
		clear(r.heldSince)
		r.lastChange = r.clock()
		return
	}
	r.read(view)
	queue := view.Queue()
	r.checkKept(queue)
	r.checkOwed(queue)
	r.checkExplanations(queue)
	r.checkListed(view, queue)
}

// complete reports whether a master leads that has heard from all slaves and launchers.
func (r *run) complete(view *mastercore.View) bool {
	if view == nil {
		return false
	}
	sum := view.Summary()
	return sum.Admitted == len(r.w.slaves) && sum.Recovering+sum.Silent+sum.Away == 0
}

// over reports whether nothing more will happen.
func (r *run) over() bool {
	now := r.clock()
	mayStrikeBack := r.lastKill > 0 && now < r.lastKill+truce+stillFor
	switch {
	case r.pending > 0 || len(r.lateRoles) > 0:
		return false
	case mayStrikeBack && (now < longest || r.lastKill > r.lastChange):
		return false
	case now >= longest:
		return true
	}
	ending := slices.ContainsFunc(r.tasks, func(t task) bool { return r.w.work[t.work].runs > 0 })
	owed := slices.ContainsFunc(r.waits, func(w wait) bool { return w.open })
	return !ending && !owed && now >= r.lastChange+stillFor
}

func (r *run) startCluster(plant *sim.Plant) {
	w := r.w
	withDepth := sim.Plant{}
	if plant != nil {
		withDepth = *plant
	}
	withDepth.Master = func(cfg *mastercore.Config) {
		cfg.PassDepth = w.depth
		if plant != nil && plant.Master != nil {
			plant.Master(cfg)
		}
	}
	cfg := sim.Config{Seed: w.seed, Masters: 1, Frameworks: -1, Faults: sim.NoFaults, Plant: &withDepth, CheckEvery: 500,
		PingInterval: mastercore.MesosPingInterval,
		Witness:      r.witness,
		Runs: func(_ *rand.Rand, t *offer.Task) (time.Duration, offer.Exit) {
			return cmp.Or(w.work[workOf(string(t.ID))].runs, forever), offer.Exit{}
		}}
	if len(w.failovers) > 0 {
		cfg.Masters = 3
	}
	for _, s := range w.slaves {
		m := sim.Machine{Resources: w.resources(s.size.plus(vec{cpus: s.reserved}, -1)), Attributes: []offer.Attribute{}}
		if s.reserved > 0 {
			m.Resources = m.Resources.Add(resource.Must(fmt.Sprintf("cpus(%s):%d", s.owner, s.reserved)))
		}
		if s.rack != "" {
			m.Attributes = append(m.Attributes, offer.Attribute{Name: "rack", Text: s.rack})
		}
		cfg.Machines = append(cfg.Machines, m)
	}
	r.cluster = sim.New(cfg)
	r.cluster.Calm()
	r.began = r.cluster.Now()
	for _, q := range w.roles {
		if q.at == 0 {
			r.setRole(q)
		}
	}
}

// megabytes is the unit of mem.
const megabytes = 1024

func (w *world) quantities(v vec) (q resource.Quantities) {
	v[mem] *= megabytes
	for k, name := range w.resourceNames() {
		if v[k] > 0 {
			q = q.Add(resource.Quantities{{Name: name, Amount: resource.Units(int64(v[k]))}})
		}
	}
	return q
}

func (w *world) resources(v vec) resource.Resources { return resource.Must(w.quantities(v).String()) }

// setRole lets time pass until a leader has stored a role.
func (r *run) setRole(q role) {
	for _, op := range []message.Operate{
		{Verb: message.VerbSetWeight, Role: q.name, Weight: resource.Units(int64(max(q.weight, 1)))},
		{Verb: message.VerbSetPreempt, Role: q.name, Preempt: q.mode},
		{Verb: message.VerbSetQuota, Role: q.name, Guarantee: r.w.quantities(q.guarantee), Limit: r.w.quantities(q.limit), Force: true},
	} {
		r.must(r.cluster.Operate(op))
	}
	r.known = false
}

func (r *run) startLaunchers() {
	var shared *launcher.Launcher
	if r.w.joined {
		shared = r.startLauncher("batch", core.Config{Roles: []string{resource.AnyRole}, JoinRoles: true})
	}
	for _, k := range r.w.work {
		switch {
		case shared != nil:
			r.launchers[k.role] = shared
		case r.launchers[k.role] == nil:
			r.launchers[k.role] = r.startLauncher(k.role, core.Config{Roles: []string{k.role}})
		}
	}
}

func (r *run) startLauncher(name string, cfg core.Config) *launcher.Launcher {
	cfg.MaxDeclared = r.w.window
	l, err := launcher.New(launcher.Config{Core: cfg, OnOutcomes: func(_ *launcher.Launcher, outcomes []launcher.Outcome, done func(error)) {
		for i := range outcomes {
			r.noteOutcome(&outcomes[i])
		}
		done(nil)
	}})
	if err != nil {
		panic(err) // the configuration is the same in every world
	}
	d, err := driven.New(context.Background(), framework.Config{Name: name, Roles: cfg.Roles, FailoverTimeout: forever,
		Capabilities: offer.PartitionAware | offer.KillingState | offer.GPUResources}, l)
	if err != nil {
		panic(err)
	}
	guest := r.cluster.Attach(d)
	d.BindClock(guest.Now, guest.After)
	return l
}

func (r *run) noteOutcome(o *launcher.Outcome) {
	if h := r.seen[o.Placed.Task]; o.Status.State == offer.Killed && h != nil && h.killedAt == 0 {
		r.fail("kill", "%s was killed without a claim: %s", o.Placed.Task, o.Status.Message)
	}
	if o.Kind != launcher.Ended {
		return
	}
	r.ended[workOf(string(o.Task))]++
	for k, amount := range r.w.work[workOf(string(o.Task))].size {
		if amount > 0 {
			r.lastEnd[k] = r.clock()
		}
	}
	r.noteChange("%s ends", o.Task)
	if o.Status.State != offer.Finished {
		r.fail("setup", "%s has ended as %v: %s", o.Task, o.Status.State, o.Status.Message)
	}
}

// schedule arranges the submissions and failovers.
func (r *run) schedule() {
	at := func(d time.Duration, do func()) {
		r.pending++
		r.cluster.After(d, func() {
			r.pending--
			do()
		})
	}
	for i, k := range r.w.work {
		at(k.at, func() { r.submit(i) })
	}
	for _, d := range r.w.failovers {
		at(d, func() {
			r.cluster.KillLeader(5 * time.Second)
			r.noteChange("the leader is killed")
		})
	}
	for _, q := range r.w.roles {
		if q.at > 0 {
			r.lateRoles = append(r.lateRoles, q)
		}
	}
}

// setLateRoles sets the roles whose time has come.
func (r *run) setLateRoles() {
	r.lateRoles = slices.DeleteFunc(r.lateRoles, func(q role) bool {
		if q.at > r.clock() {
			return false
		}
		r.setRole(q)
		r.lastQuota = r.clock()
		r.noteChange("role %s is set", q.name)
		return true
	})
}

func (r *run) submit(work int) {
	k := &r.w.work[work]
	name := fmt.Sprint("w", work)
	t := launcher.Task{Role: k.role, Task: offer.Task{Resources: r.w.resources(k.size), Command: &offer.Command{Value: "/bin/true"},
		Endless: k.service, MaxCompletion: k.timeLimit()}}
	if k.grace > 0 {
		t.Task.Name = sim.StubbornTask
	}
	if k.budget > 0 || k.service {
		t.Task.Budget = offer.Budget{Name: name, MinRunning: k.budget}
	}
	if k.rack != "" {
		t.Constraints = append(t.Constraints, launcher.Constraint{Field: "rack", Op: launcher.Cluster, Value: k.rack})
	}
	if k.together {
		t.Constraints = append(t.Constraints, launcher.Constraint{Field: "rack", Op: launcher.Cluster})
	}
	if k.unique {
		t.Constraints = append(t.Constraints, launcher.Constraint{Field: launcher.FieldHostname, Op: launcher.Unique})
	}
	if k.unique || k.together {
		t.Set = name
	}
	if !k.gang {
		t.Priority, t.Preempt = k.priority, k.preempt
		t.Patient = k.patient
	}

	tasks := slices.Repeat([]launcher.Task{t}, k.count)
	for i := range tasks {
		tasks[i].Task.ID = offer.TaskID(fmt.Sprint(name, "-", i))
		// Tasks share a demand only if their graces are equal.
		tasks[i].Task.Kill.Grace = k.killGrace() - time.Duration(work)*time.Millisecond
		if k.separate {
			tasks[i].Task.Kill.Grace -= time.Duration(i) * time.Microsecond
		}
	}
	if l := r.launchers[k.role]; k.gang {
		r.must(l.SubmitGroup(launcher.Group{ID: name, Tasks: tasks, Priority: k.priority, Preempt: k.preempt}))
	} else {
		r.must(l.Submit(tasks...))
	}
	r.submitted[work] = true
	r.noteChange("%s is submitted", name)
}

// workOf returns the number of the work that the ID of a task, an attempt or a demand names.
func workOf(id string) int {
	if end := strings.IndexAny(id, "-#"); end >= 0 {
		id = id[:end]
	}
	n, err := strconv.Atoi(strings.TrimPrefix(id, "w"))
	if err != nil {
		panic(err)
	}
	return n
}
