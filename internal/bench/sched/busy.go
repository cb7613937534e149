package sched

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Day is a large cluster, its roles, and what happens to it.
type Day struct {
	slaves   []daySlave
	roles    []dayRole
	jobs     []dayJob
	drains   []dayDrain
	failover time.Duration // zero for none
	length   time.Duration
}

// A size is some whole cpus and GPUs.
type size struct{ cpus, gpus int }

func (s size) plus(o size, times int) size {
	return size{s.cpus + times*o.cpus, s.gpus + times*o.gpus}
}

// holds returns how many tasks of a size fit. Every task needs a cpu.
func (s size) holds(task size) int {
	if task.gpus == 0 {
		return s.cpus / task.cpus
	}
	return min(s.cpus/task.cpus, s.gpus/task.gpus)
}

func (s size) resources() resource.Resources {
	return resource.Must(fmt.Sprintf("cpus:%d;gpus:%d", s.cpus, s.gpus))
}

type daySlave struct {
	size
	rack string
	wave int // slaves register wave by wave, and in any order within one; ascending
}

// A dayRole lends its guarantee, so a role with a guarantee needs a mode.
type dayRole struct {
	name      string
	guarantee size
	limit     size
	mode      offer.PreemptMode
}

// A dayJob is some equal tasks that are submitted together.
type dayJob struct {
	size
	role     string
	at       time.Duration
	count    int
	gang     bool
	together bool   // the gang stays on one rack
	rack     string // the only one that suits
	custom   string // a further resource that it needs one of
	priority int
	service  bool
	budget   int           // how many of a service's tasks must run
	runs     time.Duration // zero: longer than the day
	limited  bool          // its tasks state their time
	early    time.Duration // by which they overstate it
	grace    time.Duration // which its tasks use up; zero if they stop at once
}

// units returns how many tasks must start together.
func (j *dayJob) units() int {
	if j.gang {
		return j.count
	}
	return 1
}

func (j *dayJob) suits(s daySlave) bool { return j.rack == "" || j.rack == s.rack }

type dayDrain struct {
	slave int
	at    time.Duration
}

const (
	dayCPUs, dayGPUs = 16, 4 // of a slave; every tenth has GPUs
	dayLoad          = 1.3   // the work that arrives, as a multiple of what the cluster can do
	drainLasts       = 3 * time.Minute
)

// GenerateDay returns a day on which more work arrives than the slaves can do. Half of the roles share
// guarantees for most of the cluster, and the others borrow. It needs at least 20 slaves and 4 roles.
func GenerateDay(seed uint64, slaves, roles int, length time.Duration) *Day {
	g := dayGenerator{Day: &Day{length: length}, random: rand.New(rand.NewPCG(seed, 0))}
	g.addSlaves(slaves)
	g.addRoles(roles)
	if seed%3 == 0 {
		g.borrowersRack = "new"
	}

	g.addServices()
	g.addArrivals()
	g.addBacklog()
	for range 1 + slaves/100 {
		g.drains = append(g.drains, dayDrain{g.random.IntN(slaves), g.between(time.Minute, length)})
	}
	g.failover = g.between(length/2, length*3/4)
	return g.Day
}

type dayGenerator struct {
	*Day
	random            *rand.Rand
	total             size
	owners, borrowers []dayRole
	borrowersRack     string // if set, roles without a guarantee use only this rack
}

func (g *dayGenerator) between(from, to time.Duration) time.Duration {
	return from + time.Duration(g.random.Int64N(int64(to-from)))
}

func (g *dayGenerator) oneIn(n int) bool { return g.random.IntN(n) == 0 }

// addSlaves puts the last tenth into the rack "new".
func (g *dayGenerator) addSlaves(n int) {
	for i := range n {
		s := daySlave{size: size{cpus: dayCPUs}, rack: fmt.Sprint("r", i/20)}
		if i%10 == 9 {
			s.gpus = dayGPUs
		}
		if i >= n*9/10 {
			s.rack = "new"
			s.wave = 1
		}
		g.slaves = append(g.slaves, s)
		g.total = g.total.plus(s.size, 1)
	}
}

// addRoles makes teams in departments of up to five.
func (g *dayGenerator) addRoles(n int) {
	const teams = 5
	owners := n / 2
	each := size{max(1, g.total.cpus*7/10/owners), g.total.gpus * 7 / 10 / owners}
	for i := range owners {
		department := fmt.Sprint("own", i/teams)
		if i%teams == 0 {
			sum := size{}.plus(each, min(teams, owners-i))
			g.roles = append(g.roles, dayRole{name: department, guarantee: sum, mode: offer.PreemptGuarantee})
		}
		team := dayRole{name: fmt.Sprint(department, "/t", i), guarantee: each, mode: offer.PreemptGuarantee}
		if i%4 == 3 {
			team.mode = offer.PreemptShare
		}
		g.owners = append(g.owners, team)
	}
	g.roles = append(g.roles, g.owners...)

	for i := range n - owners {
		g.borrowers = append(g.borrowers, dayRole{name: fmt.Sprint("batch", i/teams, "/t", i)})
	}
}

// addServices gives about a tenth of the cluster to services with budgets.
func (g *dayGenerator) addServices() {
	const instances, cpus = 8, 2
	all := slices.Concat(g.owners, g.borrowers)
	for range g.total.cpus / 10 / (instances * cpus) {
		g.jobs = append(g.jobs, dayJob{role: all[g.random.IntN(len(all))].name, size: size{cpus: cpus}, count: instances,
			service: true, budget: instances - 2})
	}
}

// addArrivals fills the cluster in the first minute, and then keeps up the load.
func (g *dayGenerator) addArrivals() {
	for filled := 0; filled < g.total.cpus; {
		j := g.drawJob(g.between(time.Second, time.Minute))
		filled += j.cpus * j.count
		g.jobs = append(g.jobs, j)
	}

	for work := 0.0; work < dayLoad*float64(g.total.cpus)*(g.length-time.Minute).Seconds(); {
		j := g.drawJob(g.between(time.Minute, g.length))
		work += float64(j.cpus*j.count) * j.runs.Seconds()
		g.jobs = append(g.jobs, j)
	}
}

func (g *dayGenerator) drawJob(at time.Duration) dayJob {
	j := dayJob{at: at, size: size{cpus: 1 << g.random.IntN(4)}, count: 1 + g.random.IntN(8),
		runs: g.between(time.Minute, 30*time.Minute), limited: !g.oneIn(4)}
	switch g.random.IntN(40) {
	case 0:
		j.gang = true
		j.cpus = dayCPUs
		j.count = 2 + g.random.IntN(1+len(g.slaves)/100)
	case 1, 2, 3:
		j.gang = true
		j.together = g.oneIn(3)
	case 4, 5, 6:
		j.gpus = 1
	}
	if g.oneIn(4) {
		j.grace = 30 * time.Second
	}

	borrows := g.random.IntN(10) < 6
	if g.borrowersRack != "" { // the owners must fill the other racks
		borrows = g.oneIn(5)
	}
	if borrows {
		j.role = g.borrowers[g.random.IntN(len(g.borrowers))].name
		j.rack = g.borrowersRack
	} else { // some owners want far more than their guarantees, and some less
		j.role = g.owners[min(g.random.IntN(len(g.owners)), g.random.IntN(len(g.owners)))].name
	}
	return j
}

// addBacklog has one borrower queue more jobs than a pass looks at.
func (g *dayGenerator) addBacklog() {
	for range 1100 {
		g.jobs = append(g.jobs, dayJob{role: g.borrowers[0].name, at: time.Minute, size: size{cpus: 2}, count: 1,
			rack: g.borrowersRack, runs: g.between(time.Minute, 30*time.Minute), limited: true})
	}
	slices.SortStableFunc(g.jobs, func(a, b dayJob) int { return cmp.Compare(a.at, b.at) })
}
