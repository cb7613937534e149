package launchercore

import (
	"slices"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// enoughCandidates is how many slots without a task of the set are compared by their free
// resources.
const enoughCandidates = 4

// A searcher holds the state of one search for a slot.
type searcher struct {
	c      *Core
	f      *roleIndex
	k      *class
	driven bool // the search goes by the driver's values, so its rule is already checked

	avoid   []offer.SlaveID
	avoided bool // a slot was skipped because of avoid

	tolerated   int // slots that miss more are skipped; see class.missedBy
	leastMissed int // of those slots; missesAll if there is none

	best     *slot
	got      *allocation
	count    int // tasks of the set on the best slot's slave
	score    int64
	looked   int                        // slots that are large enough
	good     int                        // acceptable slots without a task of the set
	rejected [core.MaxConstraints]int   // slots rejected by each rule
	unfit    int                        // slots that are large enough, but lack the exact resources
	unable   int                        // slots whose slave cannot run the task
	missing  offer.Abilities            // what the last of those lacks
	example  [core.MaxConstraints]*slot // the first slot that each rule rejected
}

// search returns the slot that the class's policy prefers. If there is none, it notes why in the
// class.
func (c *Core) search(f *roleIndex, k *class, avoid []offer.SlaveID, tolerated int) (*slot, *allocation) {
	x := &c.searcher // reused, because it is large
	for i := range k.rules {
		x.rejected[i], x.example[i] = 0, nil
	}
	x.c, x.f, x.k, x.driven, x.best, x.got = c, f, k, false, nil, nil
	x.avoid, x.avoided = avoid, false
	x.tolerated, x.leastMissed = tolerated, missesAll
	x.count, x.score, x.looked, x.good, x.unfit, x.unable = 0, 0, 0, 0, 0, 0
	if k.policy != core.Spread {
		f.buildOrders(c)
		if k.policy == core.Pack {
			x.searchUsed(f)
		}
		if x.best == nil && x.searchOrder(f.byScore.Ascend) {
			return x.result()
		}
		if x.best != nil {
			return x.result()
		}
	}
	if k.driver != nil {
		x.driven = true
		x.searchByValue(k.driver)
	} else {
		x.searchTree(f.all)
	}
	return x.result()
}

func (x *searcher) searchUsed(f *roleIndex) { x.searchOrder(f.used.Ascend) }

func (x *searcher) result() (*slot, *allocation) {
	if x.best == nil {
		if !x.avoided && x.leastMissed == missesAll { // else a skipped slot may still be taken
			x.k.recordFailedSearch(x)
		}
		return nil, nil
	}
	if !x.k.exact {
		got, ok := x.k.fit(x.best)
		if !ok {
			panic("launcher: a slot that is large enough does not fit")
		}
		x.got = got
	}
	return x.best, x.got
}

// searchOrder takes the first suitable slot among the next few of an order by score. It returns
// true unless it stopped early.
func (x *searcher) searchOrder(ascend func(pivot *slot, visit func(*slot) bool)) (all bool) {
	pivot := &slot{score: x.f.scoreOf(&x.k.vector), pos: -1}
	budget := 2 * x.c.cfg.Look
	all = true
	ascend(pivot, func(s *slot) bool {
		budget--
		if budget < 0 {
			all = false
			return false
		}
		if s.free.covers(&x.k.vector) && !s.held && x.accepts(s) {
			x.best = s
			return false
		}
		return true
	})
	return all
}

// accepts checks a slot that is large enough against the constraints, and against the resources
// that a vector does not describe.
func (x *searcher) accepts(s *slot) bool {
	if slices.Contains(x.avoid, s.slave) {
		x.avoided = true
		return false
	}
	k := x.k
	if x.tolerated < missesAll {
		if missed := k.missedBy(s); missed > x.tolerated {
			x.leastMissed = min(x.leastMissed, missed)
			return false
		}
	}
	x.looked++
	if missing := s.support.Missing(k.needs); missing != 0 {
		x.unable++
		x.missing = missing
		return false
	}
	for i, r := range k.rules {
		if x.driven && i == k.driverRule {
			continue
		}
		v := k.fields[i].of[s.pos]
		n := 0
		if t := k.tallies[i]; t != nil {
			n = t.of(v.text)
		}
		if !r.passes(v, n, k.tallies[i], k.set.grouped()) {
			x.reject(i, s, 1)
			return false
		}
	}
	if k.exact {
		got, ok := k.fit(s)
		if !ok {
			x.unfit++
			return false
		}
		x.got = got
	}
	return true
}

func (x *searcher) reject(rule int, s *slot, n int) {
	x.rejected[rule] += n
	if x.example[rule] == nil {
		x.example[rule] = s
	}
}

// searchTree walks a tree from where the last search ended, until it has compared enough slots.
func (x *searcher) searchTree(t *tree) {
	n := len(t.slots)
	if n == 0 {
		return
	}
	start := 0
	if x.k.policy == core.Spread {
		start = t.cursor % n
	}
	for _, span := range [2][2]int{{start, n}, {0, start}} {
		for pos := t.next(span[0], span[1], &x.k.vector); pos >= 0; pos = t.next(pos+1, span[1], &x.k.vector) {
			s := t.slots[pos]
			if s.held {
				continue
			}
			got := x.got
			if x.accepts(s) && x.better(s) {
				t.cursor = pos + 1
			} else {
				x.got = got
			}
			if x.best != nil && (x.good >= enoughCandidates || x.looked >= x.c.cfg.Look) {
				return
			}
		}
	}
}

// better compares a slot with the best one so far.
func (x *searcher) better(s *slot) bool {
	score := x.f.scoreOf(&s.free)
	count := 0
	if x.k.policy == core.Spread {
		count = x.k.set.slaves.of(string(s.slave))
		score = -score
	}
	if count == 0 && x.k.policy == core.Spread {
		x.good++
	}
	if x.best != nil && (count > x.count || count == x.count && score >= x.score) {
		return false
	}
	x.best, x.count, x.score = s, count, score
	return true
}

// searchByValue searches the values of the driving field, beginning with those that have the fewest
// tasks of the set.
func (x *searcher) searchByValue(g *fieldIndex) {
	k := x.k
	rule, t := k.rules[k.driverRule], k.tallies[k.driverRule]
	// If most values have a task, their positions in the tally are cached. Otherwise the loop soon
	// finds a value without one.
	many := t != nil && 2*t.used >= len(g.values)
	if many && (k.counts == nil || k.countsStale != t.dropped) {
		k.counts, k.countsStale = make([]int, len(g.values)), t.dropped
		for i, v := range g.values {
			k.counts[i] = t.at(v.text)
		}
	}
	g.search++
	for {
		best, least := -1, 0
		for i, at := 0, g.cursor; i < len(g.values); i, at = i+1, at+1 {
			if at >= len(g.values) {
				at = 0
			}
			n := 0
			if many {
				n = t.list[k.counts[at]].n
			} else if t != nil {
				n = t.of(g.values[at].text)
			}
			if g.tried[at] == g.search || best >= 0 && n >= least {
				continue
			}
			if !g.trees[at].mostCovers(&k.vector) {
				g.tried[at] = g.search
				continue
			}
			if !rule.passes(g.values[at], n, t, k.set.grouped()) {
				g.tried[at] = g.search
				x.looked += len(g.trees[at].slots)
				x.reject(k.driverRule, g.trees[at].largest(dimCPUs), len(g.trees[at].slots))
				continue
			}
			best, least = at, n
			if n == 0 {
				break
			}
		}
		if best < 0 {
			return
		}
		g.tried[best] = g.search
		x.searchTree(g.trees[best])
		if x.best != nil {
			g.cursor = best + 1
			return
		}
	}
}
