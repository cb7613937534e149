package core

import (
	"slices"
	"time"

	"github.com/tidwall/btree"

	"github.com/meros-project/meros/offer"
)

// maxFields bounds the fields that get trees of their own in one forest, and maxValues the values of each.
const (
	maxFields = 16
	maxValues = 256
)

// A run is one matching of what waits with the offers at hand.
type run struct {
	id      uint64
	forests map[string]*forest // by role
	slots   []*slot
	at      turn    // the last that was tried
	placed  []*unit // in the order of the queue
	log     []step
	logging bool
}

// A forest is the offers of one role.
type forest struct {
	all     *tree
	groves  []*grove             // one for each field that a rule has named
	byScore *btree.BTreeG[*slot] // nil until somebody asks
	used    *btree.BTreeG[*slot] // those on slaves with tasks of ours
	full    vector               // the most of each, by which scores are made
}

// A grove is the offers of a role by the values of one field.
type grove struct {
	field string
	of    []value // that the slots have, by their positions in the forest

	values []value // that there are, with a tree for each; none if there are too many to be of use
	trees  []*tree
	places []place // of the slots in these trees
	turn   int
	tried  []uint64
	search uint64
}

// A place is where a slot is in a tree.
type place struct {
	tree *tree
	pos  int
}

// A step is what can be undone.
type step struct {
	s    *slot
	rest rest
	m    *member
}

// match runs when the offers at hand are due, and goes on with a run that was too much for one Step.
func (c *Core) match() {
	if c.run == nil {
		if c.book.due.IsZero() || c.book.due.After(c.now) {
			return
		}
		c.book.due = time.Time{}
		c.begin()
	}
	if c.try() {
		c.finish()
	}
}

// begin makes the trees.
func (c *Core) begin() {
	c.runs++
	r := &run{id: c.runs, forests: map[string]*forest{}, slots: slices.Clone(c.book.list)}
	c.run = r
	for _, s := range r.slots {
		s.rest, s.kept, s.ordered = restOf(s.all()), false, false
		f := r.forests[s.role]
		if f == nil {
			f = &forest{all: &tree{}}
			r.forests[s.role] = f
		}
		s.pos = len(f.all.slots)
		f.all.slots = append(f.all.slots, s)
		f.full.raise(&s.free)
	}
	for _, role := range c.order {
		if f := r.forests[role.name]; f != nil {
			f.all.build()
		}
	}
	for _, s := range r.slots {
		c.visit(s)
	}
}

// grove finds the grove of a field, or reads what the slots have of it and makes one.
func (f *forest) grove(field string) *grove {
	for _, g := range f.groves {
		if g.field == field {
			return g
		}
	}
	g := &grove{field: field, of: make([]value, len(f.all.slots))}
	for i, s := range f.all.slots {
		g.of[i] = valueOf(field, s.host, s.domain, s.attributes)
	}
	if f.groves = append(f.groves, g); len(f.groves) <= maxFields && field != FieldHostname {
		g.plant(f.all.slots)
	}
	return g
}

// plant makes the trees of the values, if there are not too many.
func (g *grove) plant(slots []*slot) {
	places, values, trees, at := make([]place, len(slots)), []value(nil), []*tree(nil), map[value]*tree{}
	for i, s := range slots {
		t := at[g.of[i]]
		if t == nil {
			if len(trees) == maxValues {
				return
			}
			t = &tree{}
			at[g.of[i]], values, trees = t, append(values, g.of[i]), append(trees, t)
		}
		places[i] = place{t, len(t.slots)}
		t.slots = append(t.slots, s)
	}
	for _, t := range trees {
		t.build()
	}
	g.places, g.values, g.trees, g.tried = places, values, trees, make([]uint64, len(trees))
}

// prepare readies a class for the run: where its rules' fields are, and which of them splits best.
func (c *Core) prepare(k *class, f *forest) {
	if k.prepared == c.run.id {
		return
	}
	k.prepared, k.groves, k.tallies, k.driver, k.counts = c.run.id, k.groves[:0], k.tallies[:0], nil, nil
	for i, rule := range k.rules {
		g := f.grove(rule.Field)
		k.groves = append(k.groves, g)
		var t *tally
		if rule.moves() {
			t = k.set.watch(rule.Field)
		}
		k.tallies = append(k.tallies, t)
		if g.trees != nil && (k.driver == nil || rule.Op == GroupBy) {
			k.driver, k.driverRule = g, i
		}
	}
}

// try looks for places, for as many tasks as one Step may, and reports whether that was all.
func (c *Core) try() bool {
	r := c.run
	budget := c.cfg.Work
	before, all := len(r.placed), true
	visit := func(t turn) bool {
		if t == r.at {
			return true
		}
		if budget <= 0 {
			all = false
			return false
		}
		r.at = t
		budget -= len(t.unit.members)
		if c.placeUnit(t.unit) {
			r.placed = append(r.placed, t.unit)
		}
		return true
	}
	if r.at.unit == nil {
		c.queue.Scan(visit)
	} else {
		c.queue.Ascend(r.at, visit)
	}
	for _, u := range slices.Backward(r.placed[before:]) { // the last first, so that those behind it in the queue are not moved for each
		c.markPlaced(u)
	}
	return all
}

// placeUnit finds a place for every member, or for none.
func (c *Core) placeUnit(u *unit) bool {
	f := c.run.forests[u.role]
	if f == nil {
		return false
	}
	if !u.group {
		m := u.members[0]
		if m.task.Home != "" {
			return c.moveIn(f, m)
		}
		return !m.class.stuck(c.run.id) && c.place(f, m)
	}
	return c.placeGroup(f, u)
}

// place finds a slot for a member and takes what it needs.
func (c *Core) place(f *forest, m *member) bool {
	k := m.class
	if !f.all.mostCovers(&k.vector) {
		k.fail(c, f, tooLarge)
		return false
	}
	c.prepare(k, f)
	avoid := c.avoidList(m.unit)
	s, got := c.search(f, k, avoid)
	if s == nil && c.hunt.avoided && !c.worthWaiting(m) {
		s, got = c.search(f, k, nil)
	}
	if s == nil {
		return false
	}
	c.take(f, s, m, got)
	return true
}

func (t *tree) mostCovers(want *vector) bool {
	most := t.most()
	return most.covers(want)
}

// take launches a member on a slot.
func (c *Core) take(f *forest, s *slot, m *member, got *grant) {
	if c.run.logging {
		c.run.log = append(c.run.log, step{s, s.rest, m})
	}
	c.resize(f, s, c.assign(s, m, got))
}

// assign gives a member its place on a slot, and returns what is left of the slot.
func (c *Core) assign(s *slot, m *member, got *grant) (after rest) {
	if s.plain && !m.class.exact {
		after = s.without(m.class)
	} else {
		left, ok := s.all().Sub(got.taken())
		if !ok {
			panic("launcher: a slot has less than was found in it")
		}
		after = restOf(left)
	}
	s.launches = append(s.launches, launch{m, got})
	m.at = Placed{Slave: s.slave, Hostname: s.host, Address: s.address, Attributes: s.attributes, Domain: s.domain, Launched: c.now}
	m.gone = false
	m.class.set.count(m, 1)
	c.slaves[s.slave]++
	return after
}

// unassign undoes assign, except for the slot.
func (c *Core) unassign(m *member) {
	m.class.set.count(m, -1)
	c.slaveLess(m.at.Slave)
	m.at = Placed{}
}

// resize changes what is left of a slot, everywhere.
func (c *Core) resize(f *forest, s *slot, left rest) {
	if s.ordered {
		f.byScore.Delete(s)
		f.used.Delete(s)
	}
	s.rest = left
	f.update(s, left.free)
	if s.ordered {
		f.order(c, s)
	}
}

// update has all trees say that a slot has so much.
func (f *forest) update(s *slot, v vector) {
	f.all.update(s.pos, v)
	for _, g := range f.groves {
		if g.trees != nil {
			p := g.places[s.pos]
			p.tree.update(p.pos, v)
		}
	}
}

// order enters a slot into the orders by score.
func (f *forest) order(c *Core, s *slot) {
	s.score, s.ordered = f.scoreOf(&s.free), true
	f.byScore.Set(s)
	if c.slaves[s.slave] > 0 {
		f.used.Set(s)
	}
}

// scoreOf is how much there is, by the shares of what the largest offers had. What covers another vector has no lower score.
func (f *forest) scoreOf(v *vector) int64 {
	sum := int64(0)
	for d := range dimPorts {
		if f.full[d] > 0 {
			sum += int64(min(float64(v[d])/float64(f.full[d]), 1) * (1 << 20))
		}
	}
	return sum
}

func lessScore(a, b *slot) bool {
	if a.score != b.score {
		return a.score < b.score
	}
	return a.pos < b.pos
}

// orders makes the orders by score when a class first needs them.
func (f *forest) orders(c *Core) {
	if f.byScore != nil {
		return
	}
	options := btree.Options{NoLocks: true}
	f.byScore, f.used = btree.NewBTreeGOptions(lessScore, options), btree.NewBTreeGOptions(lessScore, options)
	for _, s := range f.all.slots {
		f.order(c, s)
	}
}

// undo takes back what was placed since the log had n steps.
func (c *Core) undo(f *forest, n int) {
	r := c.run
	for len(r.log) > n {
		x := r.log[len(r.log)-1]
		r.log = r.log[:len(r.log)-1]
		x.s.launches = x.s.launches[:len(x.s.launches)-1]
		c.unassign(x.m)
		c.resize(f, x.s, x.rest)
	}
}

func (c *Core) slaveLess(id offer.SlaveID) {
	if c.slaves[id]--; c.slaves[id] == 0 {
		delete(c.slaves, id)
	}
}

// finish accepts and declines every offer but those that are kept for a group.
func (c *Core) finish() {
	r := c.run
	c.run, c.hunt = nil, hunt{}
	fresh := c.book.list[len(r.slots):]
	var keep []*slot
	unused := map[string]*Decline{}
	for _, s := range r.slots {
		switch {
		case s.dead: // nothing is left to answer
		case len(s.launches) > 0 || len(s.cleared) > 0:
			c.accept(s)
		case s.kept:
			keep = append(keep, s)
			continue
		default:
			d := unused[s.role]
			if d == nil {
				d = &Decline{}
				unused[s.role] = d
			}
			d.Offers = append(d.Offers, s.offers...)
		}
		for _, id := range s.offers {
			if c.book.by[id] == s {
				delete(c.book.by, id)
			}
		}
		if c.book.slots[s.slotKey] == s {
			delete(c.book.slots, s.slotKey)
		}
	}
	for _, u := range r.placed { // in the order of the queue, in which sets are together and alarms come as they are kept
		if u.phase != placed {
			continue // its slot was rescinded
		}
		c.launchedUnit(u)
	}
	for _, role := range c.order {
		role.away = 0
		if d := unused[role.name]; d != nil {
			c.decline(role, d.Offers)
		}
	}
	c.book.list = append(keep, fresh...)
	if len(fresh) > 0 {
		c.book.due = c.now.Add(max(c.cfg.Gather, 0))
	}
	if len(keep) == 0 && c.hold.unit != nil {
		c.letGo()
	}
}

// abandon ends a run whose offers are void: what it has placed waits again.
func (c *Core) abandon() {
	if c.run == nil {
		return
	}
	for _, s := range c.run.slots {
		c.unplace(s)
	}
	c.run, c.hunt = nil, hunt{}
}

// lose takes a slot that was rescinded out of the run.
func (r *run) lose(c *Core, s *slot) {
	c.unplace(s)
	if i := slices.Index(c.book.list, s); i >= len(r.slots) {
		c.book.remove(s)
		return
	}
	c.resize(r.forests[s.role], s, rest{})
}

// unplace has the units that were placed on a slot wait again, with all that they have on other slots.
func (c *Core) unplace(s *slot) {
	for len(s.launches) > 0 {
		u := s.launches[0].m.unit
		for _, m := range u.members {
			c.unplaceMember(m)
		}
		c.markWaiting(u)
	}
}

func (c *Core) unplaceMember(m *member) {
	for _, s := range c.run.slots {
		if s.slave != m.at.Slave {
			continue
		}
		i := slices.IndexFunc(s.launches, func(l launch) bool { return l.m == m })
		if i < 0 {
			continue
		}
		found := s.launches[i].taken()
		s.launches = slices.Delete(s.launches, i, i+1)
		c.unassign(m)
		c.resize(c.run.forests[s.role], s, restOf(s.all().Add(found)))
		return
	}
}
