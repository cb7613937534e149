package owed

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
)

// roleNames is the tree from which worlds take their roles.
var roleNames = []string{"a", "b", "c", "d", "a/x", "a/y", "b/x", "b/y", "a/x/p", "a/x/q"}

type generator struct {
	*rand.Rand
	w *world
	// A world has each feature or not, so that some worlds are simple and most differ.
	has struct{ memory, scarce, limits, unlent, shares, gangs, services, constraints, priorities, ends, backlogs, late bool }
}

func (g *generator) percent(p int) bool { return g.IntN(100) < p }

func (g *generator) between(least, most int) int { return least + g.IntN(most-least+1) }

func oneOf[T any](g *generator, list ...T) T { return list[g.IntN(len(list))] }

// generate returns the world of a seed.
func generate(seed uint64) *world {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0x6f776564)), w: &world{seed: seed}}
	has := &g.has
	for _, feature := range []*bool{&has.memory, &has.scarce, &has.limits, &has.unlent, &has.shares, &has.gangs, &has.services,
		&has.constraints, &has.priorities, &has.ends} {
		*feature = g.percent(50)
	}
	has.backlogs = g.percent(30)
	has.late = g.percent(15)

	w := g.w
	w.joined = g.percent(40)
	w.licenses = has.scarce && g.percent(25)
	g.addSlaves()
	busy := g.chooseRoles()
	g.addQuotas(busy)
	g.addReservation(busy)
	for _, name := range busy {
		for range oneOf(g, 1, 1, 2, 3) {
			g.addWork(name)
		}
	}
	slices.SortStableFunc(w.work, func(a, b work) int { return int(a.at - b.at) })

	if has.backlogs { // each role must have room for its first demand, and one for each kind
		w.depth = g.between(4, 6)
		w.window = g.between(6, 12)
		if w.joined {
			w.window = (kinds + 2) * len(busy)
		}
	}
	for len(w.failovers) < 2 && g.percent(20) {
		w.failovers = append(w.failovers, time.Duration(g.between(1, 150))*time.Second)
	}
	return w
}

func (g *generator) addSlaves() {
	for i := range g.between(2, 4) {
		s := slave{size: vec{oneOf(g, 2, 4, 4, 6, 8), 32}}
		if g.has.memory {
			s.size[mem] = oneOf(g, 6, 8, 12, 16)
		}
		if g.has.scarce && (i == 0 || g.percent(40)) {
			s.size[scarce] = oneOf(g, 1, 2, 2, 4)
		}
		if g.has.constraints {
			s.rack = oneOf(g, "r1", "r2")
		}
		g.w.slaves = append(g.w.slaves, s)
	}
}

// chooseRoles returns the roles that have work.
func (g *generator) chooseRoles() (busy []string) {
	names := roleNames[:oneOf(g, 4, 8, len(roleNames), len(roleNames))]
	for _, i := range g.Perm(len(names))[:g.between(2, min(5, len(names)))] {
		busy = append(busy, names[i])
	}
	return busy
}

// addQuotas configures the busy roles, their ancestors, and some idle roles.
func (g *generator) addQuotas(busy []string) {
	var used tree
	used.names, used.parent = []string{""}, []int{root}
	for _, name := range busy {
		used.add(name)
	}
	if g.has.unlent {
		used.add(oneOf(g, roleNames...))
	}

	total := g.w.total()
	unpromised := map[string]*vec{"": new(total)} // what the children of a role may still be guaranteed
	for _, name := range used.names[1:] {
		r := role{name: name}
		left := unpromised[parentOf(name)]
		if g.percent(30) {
			r.weight = g.between(2, 3)
		}
		if g.percent(60) {
			r.guarantee = g.quota(*left)
		}
		if g.has.limits && g.percent(40) {
			r.limit = g.limit(total, r.guarantee)
		}
		r.mode = g.mode(r.guarantee)
		if g.has.late && g.percent(50) {
			r.at = time.Duration(g.between(1, 9))*10*time.Second + 5*time.Second
		}

		// Children divide their parent's guarantee. Without one they compete with their parent's
		// siblings, whose guarantees may then exceed the cluster, as after the loss of a slave.
		*left = left.plus(r.guarantee, -1)
		own := r.guarantee
		for k := range own {
			if own[k] == 0 {
				own[k] = left[k]
			}
		}
		unpromised[name] = &own
		if r != (role{name: name, at: r.at}) {
			g.w.roles = append(g.w.roles, r)
		}
	}
}

// quota names some kinds, with amounts up to most.
func (g *generator) quota(most vec) (q vec) {
	named := kindSet{g.percent(80), g.has.memory && g.percent(40), g.percent(50)}
	for k := range q {
		if named[k] && most[k] > 0 {
			q[k] = g.between(1, (2*most[k]+2)/3)
		}
	}
	return q
}

func (g *generator) limit(total, guarantee vec) vec {
	limit := g.quota(total)
	for k := range limit {
		if limit[k] > 0 {
			limit[k] = max(limit[k], guarantee[k])
		}
	}
	return limit
}

func (g *generator) mode(guarantee vec) offer.PreemptMode {
	switch {
	case g.has.shares && g.percent(40):
		return offer.PreemptShare
	case guarantee == vec{} || g.has.unlent && g.percent(50):
		return offer.PreemptNone
	}
	return offer.PreemptGuarantee
}

func (g *generator) addReservation(busy []string) {
	if !g.percent(15) {
		return
	}
	owner := "idle"
	if name := oneOf(g, busy...); g.percent(60) && !slices.ContainsFunc(roleNames, func(n string) bool { return parentOf(n) == name }) {
		owner = name
	}
	s := &g.w.slaves[g.IntN(len(g.w.slaves))]
	s.owner = owner
	s.reserved = g.between(1, s.size[cpus]/2)
}

func (g *generator) addWork(role string) {
	k := work{role: role, at: time.Duration(g.IntN(10)) * 10 * time.Second, size: vec{oneOf(g, 1, 1, 1, 2, 2, 3, 4), 1}}
	if g.percent(3) {
		k.size[cpus] = 9 // infeasible
	}
	if g.has.memory {
		k.size[mem] = oneOf(g, 1, 1, 2, 4, 6)
	}
	if g.has.scarce && g.percent(40) {
		k.size[scarce] = oneOf(g, 1, 1, 2)
	}
	k.count = g.between(1, max(2, g.w.total()[cpus]/k.size[cpus]))

	switch {
	case g.has.gangs && g.percent(35):
		k.gang = true
		k.count = g.between(2, 4)
	case g.has.services && g.percent(35):
		k.service = true
		if g.percent(50) {
			k.budget = g.between(1, k.count)
		}
	case g.has.backlogs && g.percent(50):
		k.separate = true
		k.count += g.between(10, 30)
	}

	if g.has.constraints && g.percent(40) {
		switch {
		case k.gang && g.percent(40):
			k.together = true
		case (k.gang || k.service) && g.percent(50):
			k.unique = true
		default:
			k.rack = oneOf(g, "r1", "r2")
		}
	}
	if g.has.priorities {
		k.priority = g.IntN(3)
		k.preempt = k.priority > 0 && g.percent(60)
	}
	if g.has.ends && !k.service {
		k.limited = g.percent(50)
		if !k.separate && g.percent(50) {
			k.runs = time.Duration(g.between(20, 240)) * time.Second
		}
	}
	if g.percent(10) {
		k.grace = oneOf(g, 20*time.Second, 45*time.Second)
	}
	g.w.work = append(g.w.work, k)
}
