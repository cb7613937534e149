package sched

import (
	"cmp"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
)

// The rules of a busy day, by the names that a breach prints:
//
//   - owed: work within a guarantee starts in time if plain borrowers would make room.
//   - idle: work that fits an idle slave starts.
//   - promise: a planned start is kept, unless a drain or a preemption takes one of its slaves.
//   - budget: a service keeps its disruption budget.
//   - step, pass: a step's work is bounded, and every pass ends; see busy_witness.go.

// The times that the manual states.
const (
	startWithin = time.Minute
	promptGrace = 30 * time.Second
	replicated  = 10 * time.Second // a younger plan may be lost in a failover
)

// jobProgress is what is known of a job at the last look. Zero times mean never.
type jobProgress struct {
	starts, running, finished int
	lastStart, allStarted     time.Duration
	kills                     int

	seen, covered           bool // see DayStats.Waits
	waitingSince, owedSince time.Duration
	status                  string
	planned                 []int // slaves
	promise                 *promise
}

type promise struct {
	made, start time.Duration
	slaves      []int
}

type slaveState struct {
	room         size          // that is free, or held by plain borrowers
	busy         time.Duration // when it last had a task or a plan
	claimed      time.Duration // when it last had a victim, or started a task of a role that preempts
	drainedUntil time.Duration
}

// roleState sums up the jobs of a role.
type roleState struct {
	used, wanted size // wanted includes used
	lastStart    time.Duration
}

func (r *dayRun) look() {
	r.readProcesses()
	roles := r.readJobs()
	idle := r.idleSlaves()

	for job, j := range r.jobs {
		if j.at >= r.now() {
			continue
		}
		p := &r.progress[job]
		if !p.seen {
			p.seen = true
			p.covered = r.guarantees(&j, roles[j.role].wanted)
		}
		if p.allStarted > 0 && p.running < j.budget {
			r.breaks("budget", "job %d runs %d tasks, with a budget of %d", job, p.running, j.budget)
		}
		r.checkPromise(job)

		if j.count-p.running-p.finished < j.units() {
			p.waitingSince, p.owedSince = 0, 0
			p.planned = nil
			continue
		}
		p.waitingSince = cmp.Or(p.waitingSince, r.now())
		r.checkOwed(job, roles[j.role])
		r.checkIdle(job, idle)
	}
}

func (r *dayRun) readProcesses() {
	for i := range r.progress {
		p := &r.progress[i]
		p.starts, p.running, p.finished = 0, 0, 0
	}
	for i, s := range r.slaves {
		r.slaveState[i].room = s.size
	}

	for _, process := range r.processes() {
		job := jobOf(process.Task)
		j, p, s := &r.jobs[job], &r.progress[job], &r.slaveState[process.Slave]
		p.starts++
		p.lastStart = process.Began.Sub(r.began)
		if p.starts == j.count {
			p.allStarted = p.lastStart
		}
		preempts := r.inLineage(j.role, func(role dayRole) bool { return role.mode != offer.PreemptNone })
		if preempts {
			s.claimed = max(s.claimed, p.lastStart)
		}

		switch {
		case process.Ended.IsZero():
			p.running++
			s.busy = r.now()
			plainBorrower := !preempts && j.budget == 0 && j.grace <= promptGrace
			if !plainBorrower {
				s.room = s.room.plus(j.size, -1)
			}
		case process.Exit.Success() && !r.preempted[process.Task.ID]:
			p.finished++
		}
	}
}

func (r *dayRun) readJobs() map[string]roleState {
	roles := map[string]roleState{}
	for job, j := range r.jobs {
		if j.at >= r.now() {
			continue
		}
		p, role := &r.progress[job], roles[j.role]
		role.used = role.used.plus(j.size, p.running)
		role.wanted = role.wanted.plus(j.size, j.count-p.finished)
		role.lastStart = max(role.lastStart, p.lastStart)
		roles[j.role] = role
	}
	return roles
}

// guarantees reports whether a job's role is guaranteed so much of all that the job needs.
func (r *dayRun) guarantees(j *dayJob, total size) bool {
	g := r.settings[j.role].guarantee
	return g.cpus > 0 && total.cpus <= g.cpus && (j.gpus == 0 || total.gpus <= g.gpus)
}

func (r *dayRun) checkOwed(job int, role roleState) {
	j, p := &r.jobs[job], &r.progress[job]
	if !r.guarantees(j, role.used.plus(j.size, j.units())) || !r.borrowersMakeRoom(j) {
		p.owedSince = 0
		return
	}

	p.owedSince = cmp.Or(p.owedSince, r.now())
	if !r.guarantees(j, role.wanted) { // the role's other work may have used the guarantee up between two looks
		p.owedSince = max(p.owedSince, role.lastStart)
	}
	if r.now()-p.owedSince > startWithin+promptGrace {
		r.breaks("owed", "job %d (%+v) has been owed since %v, and %s", job, *j, p.owedSince, p.status)
	}
}

func (r *dayRun) borrowersMakeRoom(j *dayJob) bool {
	units := map[string]int{} // by rack, if the job stays on one
	for i, s := range r.slaves {
		if !j.suits(s) || r.now() < r.slaveState[i].drainedUntil {
			continue
		}
		rack := ""
		if j.together {
			rack = s.rack
		}
		units[rack] += r.slaveState[i].room.holds(j.size)
		if units[rack] >= j.units() {
			return true
		}
	}
	return false
}

// idleSlaves returns the slaves that have had no task, plan or drain for a minute.
func (r *dayRun) idleSlaves() (idle []int) {
	hidden := false // a status lists only the first slaves of a plan
	for _, p := range r.progress {
		hidden = hidden || len(p.planned) == offer.MaxStatusItems
		for _, i := range p.planned {
			r.slaveState[i].busy = r.now()
		}
	}
	for i := range r.slaveState {
		s := &r.slaveState[i]
		if hidden {
			s.busy = r.now()
		}
		if r.now()-max(s.busy, s.drainedUntil) > startWithin {
			idle = append(idle, i)
		}
	}
	return idle
}

func (r *dayRun) checkIdle(job int, idle []int) {
	j, p := &r.jobs[job], &r.progress[job]
	limited := r.inLineage(j.role, func(role dayRole) bool { return role.limit != size{} })
	if limited || r.now()-p.waitingSince <= startWithin {
		return
	}
	fits := func(i int) bool { return j.suits(r.slaves[i]) && r.slaves[i].holds(j.size) >= j.units() }
	if i := slices.IndexFunc(idle, fits); i >= 0 {
		r.breaks("idle", "job %d (%+v) fits the idle slave s%d, and %s", job, *j, idle[i]+1, p.status)
	}
}

func (r *dayRun) checkPromise(job int) {
	p := &r.progress[job]
	given := p.promise
	if given == nil {
		return
	}

	taken := func(i int) bool {
		s := &r.slaveState[i]
		return max(s.claimed, s.drainedUntil) >= given.made
	}
	forgotten := given.made <= r.failover && r.failover < given.made+replicated
	switch {
	case p.lastStart >= given.made:
		r.Promised++
	case forgotten || slices.ContainsFunc(given.slaves, taken):
	case r.now() > given.start+promptGrace:
		r.breaks("promise", "job %d (%+v) was promised %v at %v, and %s", job, r.jobs[job], given.start, given.made, p.status)
	default:
		return
	}
	p.promise = nil
}
