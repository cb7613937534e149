package owed

import (
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
)

// A task holds resources on a slave.
type task struct {
	id       offer.TaskID
	work     int
	slave    int
	reserved int  // of its cpus, those from its role's reservation
	serving  bool // it counts for its budget
	history
}

// history is what has been seen of a task. Times count from the world's start.
type history struct {
	launched time.Duration
	killed   bool
	killedAt time.Duration
	// lost bounds from above what earlier attempts have lost to preemption under this leader.
	lost time.Duration
}

// A state is all that the oracle knows at one moment.
type state struct {
	*tree
	w       *world
	now     time.Duration
	quotas  [maxRoles]role // those in force
	roleOf  []int          // by work
	tasks   []task
	waiting []int                             // tasks, by work
	truces  [maxRoles][maxRoles]time.Duration // until when the first role does not preempt the second
	// unlent marks roles that do not lend their guarantee although they preempt.
	unlent roleSet
}

// books is the accounting of a cluster. Amounts become negative where too much is placed.
type books struct {
	free     [maxSlaves]vec // unreserved
	reserved [maxSlaves]int // free cpus of the slave's reservation
	consumed [maxRoles]vec  // counts against quotas: whole reservations, and tasks' unreserved resources
	held     [maxRoles]vec  // counts in shares
	promised vec            // of what is free, to demands that have no slaves yet
}

// emptyBooks returns the books of the cluster without tasks.
func (s *state) emptyBooks() (b books) {
	for i, sl := range s.w.slaves {
		b.free[i] = sl.size.plus(vec{cpus: sl.reserved}, -1)
		b.reserved[i] = sl.reserved
		for r := range s.lineage(s.number(sl.owner)) {
			b.consumed[r][cpus] += sl.reserved
		}
	}
	return b
}

// booksOf returns the books of the tasks that pass a test.
func (s *state) booksOf(counts func(*task) bool) books {
	b := s.emptyBooks()
	for i := range s.tasks {
		if t := &s.tasks[i]; counts(t) {
			s.enter(&b, t, allKinds, 1)
		}
	}
	return b
}

var allKinds = kindSet{true, true, true}

func anyTask(*task) bool   { return true }
func staying(t *task) bool { return !t.killed }

// charge returns what a task adds to its role's consumption.
func (s *state) charge(t *task) vec { return s.w.work[t.work].size.plus(vec{cpus: t.reserved}, -1) }

// enter adds some kinds of a task to the books, or with sign -1 removes them.
func (s *state) enter(b *books, t *task, which kindSet, sign int) {
	charge := s.charge(t).only(which)
	b.free[t.slave] = b.free[t.slave].plus(charge, -sign)
	if which[cpus] {
		b.reserved[t.slave] -= sign * t.reserved
	}
	for r := range s.lineage(s.roleOf[t.work]) {
		b.consumed[r] = b.consumed[r].plus(charge, sign)
		b.held[r] = b.held[r].plus(s.w.work[t.work].size.only(which), sign)
	}
}

// place adds a new task of a work on each of some slaves, and returns what they charge to quotas.
func (s *state) place(b *books, work int, slaves []int) (charged vec) {
	k := &s.w.work[work]
	for _, i := range slaves {
		t := task{work: work, slave: i}
		if s.w.slaves[i].owner == k.role {
			t.reserved = min(k.size[cpus], max(b.reserved[i], 0))
		}
		s.enter(b, &t, allKinds, 1)
		charged = charged.plus(s.charge(&t), 1)
	}
	return charged
}

// scopes has a vec for the cluster, at root, and for each role.
type scopes [maxRoles]vec

// raiseTo takes the larger of each two amounts, and reports whether any has grown.
func (s *scopes) raiseTo(o scopes) bool {
	was := *s
	for scope := range s {
		for k := range kinds {
			s[scope][k] = max(s[scope][k], o[scope][k])
		}
	}
	return *s != was
}

// kept returns, for each role, what must stay free for the unlent guarantees below it.
func (s *state) kept(b *books) (below scopes) {
	for r := len(s.names) - 1; r > root; r-- {
		required := below[r]
		if q := &s.quotas[r]; q.mode == offer.PreemptNone || s.unlent[r] {
			for k := range required {
				required[k] = max(required[k], q.guarantee[k]-b.consumed[r][k])
			}
		}
		below[s.parent[r]] = below[s.parent[r]].plus(required, 1)
	}
	return below
}

func (s *state) freeInAll(b *books) (sum vec) {
	for i := range s.w.slaves {
		sum = sum.plus(b.free[i], 1)
	}
	return sum.plus(b.promised, -1)
}

// shortfalls returns how much too little is free for unlent guarantees, in the cluster and under each limit.
func (s *state) shortfalls(b *books) (short scopes) {
	kept, free := s.kept(b), s.freeInAll(b)
	for k := range kinds {
		short[root][k] = max(0, kept[root][k]-free[k])
		for r := root + 1; r < len(s.names); r++ {
			if limit := s.quotas[r].limit[k]; limit > 0 {
				short[r][k] = max(0, b.consumed[r][k]+kept[r][k]-limit)
			}
		}
	}
	return short
}

// A lack is how much is missing for a start, summed over all kinds.
type lack struct {
	slaves   int
	headroom int           // for unlent guarantees in the cluster
	limits   [maxRoles]int // under each limit, with the unlent guarantees below it
}

func (l *lack) sum() int {
	sum := l.slaves + l.headroom
	for _, n := range l.limits {
		sum += n
	}
	return sum
}

// lackOf returns what tasks of a work lack to start on some slaves. A start may leave the shortfalls
// that were there before, and must not deepen them.
func (s *state) lackOf(b books, before *scopes, work int, slaves []int) (l lack) {
	charged := s.place(&b, work, slaves)
	after := s.shortfalls(&b)
	for k := range kinds {
		if charged[k] == 0 {
			continue
		}
		for i := range s.w.slaves {
			if slices.Contains(slaves, i) {
				l.slaves += max(0, -b.free[i][k])
			}
		}
		l.headroom += max(0, after[root][k]-before[root][k])
		for r := range s.lineage(s.roleOf[work]) {
			if limit := s.quotas[r].limit[k]; limit > 0 {
				l.limits[r] += max(0, b.consumed[r][k]-limit, after[r][k]-before[r][k])
			}
		}
	}
	return l
}

// placements returns all ways to put n tasks of a work on slaves that suit it and are large enough.
func (s *state) placements(work, n int) (all [][]int) {
	k := &s.w.work[work]
	empty := s.emptyBooks()
	var extend func(chosen []int, from int)
	extend = func(chosen []int, from int) {
		if len(chosen) == n {
			all = append(all, slices.Clone(chosen))
			return
		}
		for i := from; i < len(s.w.slaves); i++ {
			if !s.suits(work, i, chosen) {
				continue
			}
			more := append(chosen, i)
			b := empty
			s.place(&b, work, more)
			if slices.Min(b.free[i][:]) >= 0 {
				extend(more, i)
			}
		}
	}
	extend(make([]int, 0, k.count), 0)
	return all
}

// suits reports whether a work's constraints allow a slave, beside those chosen for its other tasks.
func (s *state) suits(work, i int, chosen []int) bool {
	k, rack := &s.w.work[work], s.w.slaves[i].rack
	switch {
	case k.rack != "" && rack != k.rack:
		return false
	case k.together && len(chosen) > 0 && rack != s.w.slaves[chosen[0]].rack:
		return false
	case k.unique:
		occupied := slices.ContainsFunc(s.tasks, func(t task) bool { return t.work == work && t.slave == i && !t.killed })
		return !occupied && !slices.Contains(chosen, i)
	}
	return true
}

// fits reports whether n tasks of a work lack nothing on some slaves.
func (s *state) fits(b books, before *scopes, work, n int) bool {
	return slices.ContainsFunc(s.placements(work, n), func(slaves []int) bool {
		l := s.lackOf(b, before, work, slaves)
		return l.sum() == 0
	})
}

// canStart reports whether the next task or the gang of a work can start.
func (s *state) canStart(b books, work int) bool {
	before := s.shortfalls(&b)
	return s.fits(b, &before, work, s.w.work[work].units())
}

// feasible reports whether the next task or the gang of a work would fit the empty cluster and its limits.
func (s *state) feasible(work int) bool {
	return slices.ContainsFunc(s.placements(work, s.w.work[work].units()), func(slaves []int) bool {
		b := s.emptyBooks()
		charged := s.place(&b, work, slaves)
		for r := range s.lineage(s.roleOf[work]) {
			for k, limit := range s.quotas[r].limit {
				if limit > 0 && charged[k] > limit {
					return false
				}
			}
		}
		return true
	})
}
