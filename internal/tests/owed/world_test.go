package owed

import (
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/offer"
)

// The kinds of resources. Memory counts in GB.
const (
	cpus = iota
	mem
	scarce
	kinds
)

// A vec has an amount of each kind. In a quota, zero means that the kind is not named.
type vec [kinds]int

func (v vec) plus(o vec, times int) vec {
	for k := range v {
		v[k] += times * o[k]
	}
	return v
}

func (v vec) times(n int) vec { return vec{}.plus(v, n) }

// A kindSet is true for some kinds.
type kindSet [kinds]bool

func (s kindSet) any() bool { return s != kindSet{} }

func (s kindSet) others() (out kindSet) {
	for k := range s {
		out[k] = !s[k]
	}
	return out
}

// only returns the amounts of some kinds.
func (v vec) only(s kindSet) (out vec) {
	for k := range v {
		if s[k] {
			out[k] = v[k]
		}
	}
	return out
}

// The bounds of a world, which keep the books small enough to copy.
const (
	maxSlaves = 6
	maxRoles  = 12 // with the root
	maxCPUs   = 64 // each task has one at least, and the search for victims has a bit for each task
)

// A world is a cluster, its roles, and what happens to it.
type world struct {
	seed      uint64 // of the simulator
	joined    bool   // one launcher joins all roles, as for meros submit; otherwise each has its own
	window    int    // how many demands a launcher declares; zero for the default
	depth     int    // how many demands of a role a pass looks at; zero for the default
	licenses  bool   // the scarce resource is a custom one instead of GPUs
	slaves    []slave
	roles     []role
	work      []work
	failovers []time.Duration
}

type slave struct {
	size     vec
	rack     string
	owner    string // of a static reservation; it has no roles below it
	reserved int    // of its cpus
}

type role struct {
	name      string
	weight    int // zero means 1
	guarantee vec
	limit     vec
	mode      offer.PreemptMode
	at        time.Duration // when the operator sets all this
}

// A work is a number of equal tasks that are submitted together.
type work struct {
	role     string
	at       time.Duration
	count    int
	size     vec
	gang     bool
	service  bool
	separate bool // each task needs a demand of its own
	priority int
	preempt  bool
	rack     string        // the only one that suits
	unique   bool          // one task on a slave at most
	together bool          // a gang stays on one rack
	budget   int           // how many tasks must stay available
	runs     time.Duration // zero: longer than the world lasts
	limited  bool          // its tasks state their time
	patient  bool          // it lends the room of its plans; no gang
	grace    time.Duration // which its tasks use up; zero for the default
}

// units returns how many tasks must start together.
func (k *work) units() int {
	if k.gang {
		return k.count
	}
	return 1
}

func (k *work) killGrace() time.Duration {
	if k.grace == 0 {
		return offer.DefaultKillGrace
	}
	return k.grace
}

// timeLimit is zero for tasks without one.
func (k *work) timeLimit() time.Duration {
	switch {
	case !k.limited:
		return 0
	case k.runs == 0:
		return forever + time.Minute
	}
	return k.runs + 5*time.Second
}

// forever is how long a task runs that outlasts its world.
const forever = 20 * time.Hour

func (w *world) clone() *world {
	c := *w
	c.slaves = slices.Clone(w.slaves)
	c.roles = slices.Clone(w.roles)
	c.work = slices.Clone(w.work)
	c.failovers = slices.Clone(w.failovers)
	return &c
}

func (w *world) total() (sum vec) {
	for _, s := range w.slaves {
		sum = sum.plus(s.size, 1)
	}
	return sum
}

// resourceNames returns the cluster's names of the kinds.
func (w *world) resourceNames() [kinds]string {
	if w.licenses {
		return [kinds]string{"cpus", "mem", "licenses"}
	}
	return [kinds]string{"cpus", "mem", "gpus"}
}

// parentOf returns "" for a top-level role.
func parentOf(name string) string { return name[:max(strings.LastIndex(name, "/"), 0)] }

// root is the number of the role above all others.
const root = 0

// A tree numbers the roles that a world mentions, and their ancestors. Parents come before children.
type tree struct {
	names  []string
	parent []int
}

func newTree(w *world) *tree {
	t := &tree{names: []string{""}, parent: []int{root}}
	for _, r := range w.roles {
		t.add(r.name)
	}
	for _, k := range w.work {
		t.add(k.role)
	}
	for _, s := range w.slaves {
		t.add(s.owner)
	}
	return t
}

func (t *tree) add(name string) int {
	if i := t.number(name); i >= 0 {
		return i
	}
	parent := t.add(parentOf(name))
	t.parent = append(t.parent, parent)
	t.names = append(t.names, name)
	return len(t.names) - 1
}

// number returns -1 for an unknown role.
func (t *tree) number(name string) int { return slices.Index(t.names, name) }

// within reports whether r is top or below it.
func (t *tree) within(r, top int) bool {
	for r != top && r != root {
		r = t.parent[r]
	}
	return r == top
}

// topOf returns the top-level role that r is in.
func (t *tree) topOf(r int) int {
	for t.parent[r] != root {
		r = t.parent[r]
	}
	return r
}

// lineage yields a role and its ancestors, the nearest first, without the root.
func (t *tree) lineage(r int) func(yield func(int) bool) {
	return func(yield func(int) bool) {
		for r := r; r != root && yield(r); r = t.parent[r] {
		}
	}
}
