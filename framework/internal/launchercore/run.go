package launchercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
)

// maxFields bounds the fields that get trees in one roleIndex, and maxValues the values of each.
const (
	maxFields = 16
	maxValues = 256
)

// A run matches the waiting units with the plain offers at hand. It may take several steps.
type run struct {
	id      uint64
	indexes map[string]*roleIndex // by role
	slots   []*slot
	at      queueEntry  // the last unit that was tried
	placed  []*unit     // in the order of the queue
	log     []undoEntry // the placements of the group that is being placed
	logging bool
	anySlot bool // the group that is being placed ignores preferences and tiers
}

// A roleIndex indexes the slots of one role by their free resources.
type roleIndex struct {
	all     *tree
	fields  []*fieldIndex       // one for each field that a rule has named
	byScore ordered.Tree[*slot] // nil until a class needs it
	used    ordered.Tree[*slot] // the slots on slaves that run tasks of this framework
	full    vector              // the maximum of each dimension, for scores
	tiered  bool                // the slots differ in their tiers
}

// A fieldIndex divides the slots of a role by the value of one field that constraints name.
type fieldIndex struct {
	field string
	of    []value // the value of each slot, by its position in the roleIndex

	values []value // the distinct values, each with a tree; empty if there are too many
	trees  []*tree
	places []place  // of the slots in these trees
	cursor int      // the value at which the next search begins
	tried  []uint64 // for each value, the last search that tried it
	search uint64   // the number of the current search
}

// A place is the position of a slot in a tree.
type place struct {
	tree *tree
	pos  int
}

// An undoEntry records a placement of a group's member, so that it can be undone.
type undoEntry struct {
	s    *slot
	rest remainder
	m    *member
}

// match begins a run when the gathered offers are due, and continues one that was too large for one
// Step.
func (c *Core) match() {
	if c.run == nil {
		if c.pool.due.IsZero() || c.pool.due.After(c.now) {
			return
		}
		c.pool.due = time.Time{}
		c.beginRun()
	}
	if c.placeWaiting() {
		c.finishRun()
	}
}

// beginRun indexes the gathered offers by role.
func (c *Core) beginRun() {
	c.runs++
	r := &run{id: c.runs, indexes: map[string]*roleIndex{}, slots: slices.Clone(c.pool.list)}
	c.run = r
	for _, s := range r.slots {
		s.remainder, s.held, s.ordered = remainderOf(s.all()), false, false
		f := r.indexes[s.role]
		if f == nil {
			f = &roleIndex{all: &tree{}}
			r.indexes[s.role] = f
		}
		s.pos = len(f.all.slots)
		f.all.slots = append(f.all.slots, s)
		f.full.raise(&s.free)
		f.tiered = f.tiered || s.tier != f.all.slots[0].tier
	}
	for _, role := range c.order {
		if f := r.indexes[role.name]; f != nil {
			f.all.build()
		}
	}
	for _, s := range r.slots {
		c.matchReservations(s)
	}
}

// indexFor returns the index of a field, and builds it the first time.
func (f *roleIndex) indexFor(field string) *fieldIndex {
	for _, g := range f.fields {
		if g.field == field {
			return g
		}
	}
	g := &fieldIndex{field: field, of: make([]value, len(f.all.slots))}
	for i, s := range f.all.slots {
		g.of[i] = valueOf(field, s.host, s.domain, s.attributes)
	}
	f.fields = append(f.fields, g)
	if len(f.fields) <= maxFields && field != core.FieldHostname {
		g.buildTrees(f.all.slots)
	}
	return g
}

// buildTrees builds a tree for each value, unless there are more than maxValues.
func (g *fieldIndex) buildTrees(slots []*slot) {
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

// prepareClass finds the indexes of a class's constraints once in a run, and chooses the one that
// drives its searches.
func (c *Core) prepareClass(k *class, f *roleIndex) {
	if k.prepared == c.run.id {
		return
	}
	k.prepared, k.fields, k.tallies, k.driver, k.counts = c.run.id, k.fields[:0], k.tallies[:0], nil, nil
	for i, rule := range k.rules {
		g := f.indexFor(rule.Field)
		k.fields = append(k.fields, g)
		var t *tally
		if rule.dependsOnSet() {
			t = k.set.tallyFor(rule.Field, rule.Op)
		}
		k.tallies = append(k.tallies, t)
		if g.trees != nil && (k.driver == nil || rule.Op == core.GroupBy) {
			k.driver, k.driverRule = g, i
		}
	}
}

// placeWaiting places waiting units in the order of the queue, up to Config.Work tasks. It reports
// whether it has tried them all.
func (c *Core) placeWaiting() bool {
	r := c.run
	budget := c.cfg.Work
	before, all := len(r.placed), true
	visit := func(t queueEntry) bool {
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
	// Go backwards, so that a removal does not shift the later entries of the queue's node.
	for _, u := range slices.Backward(r.placed[before:]) {
		c.markPlaced(u)
	}
	return all
}

// placeUnit finds a place for every member, or for none.
func (c *Core) placeUnit(u *unit) bool {
	f := c.run.indexes[u.role]
	if f == nil {
		return false
	}
	if !u.group {
		m := u.members[0]
		if m.task.Home != "" && c.volumesMissing(f, m) {
			m.task.Home = ""
		}
		if m.task.Home != "" {
			return c.placeAtVolumes(f, m)
		}
		if m.lookingUp {
			return false
		}
		return !m.class.stuck(c.run.id) && !c.needsGrant(u) && c.place(f, m)
	}
	return !c.needsGrant(u) && c.placeGroup(f, u)
}

// place finds a slot for a member and takes its resources.
func (c *Core) place(f *roleIndex, m *member) bool {
	k := m.class
	if !f.all.mostCovers(&k.vector) {
		k.recordBlocker(c, f, tooLarge)
		return false
	}
	c.prepareClass(k, f)
	avoid := c.avoidList(m.unit)
	s, got := c.searchPreferred(f, m, avoid)
	if s == nil && c.searcher.avoided && !c.worthWaiting(m) {
		s, got = c.searchPreferred(f, m, nil)
	}
	if s == nil || m.callAwaitsGrant() { // the search has noted what other slaves lack
		return false
	}
	c.take(f, s, m, got)
	return true
}

func (t *tree) mostCovers(want *vector) bool {
	most := t.most()
	return most.covers(want)
}

// take places a member on a slot, and logs that if a group is being placed.
func (c *Core) take(f *roleIndex, s *slot, m *member, got *allocation) {
	if c.run.logging {
		c.run.log = append(c.run.log, undoEntry{s, s.remainder, m})
	}
	c.resize(f, s, c.assign(s, m, got))
}

// assign gives a member its place on a slot, and returns what is left of the slot.
func (c *Core) assign(s *slot, m *member, got *allocation) (after remainder) {
	if s.plain && !m.class.exact {
		after = s.without(m.class)
	} else {
		left, ok := s.all().Sub(got.taken())
		if !ok {
			panic("launcher: a slot has less than was found in it")
		}
		after = remainderOf(left)
	}
	s.launches = append(s.launches, launch{m, got})
	s.weigh(m)
	if s.acceptFull() {
		after = remainderOf(nil)
	}
	m.at = core.Placed{Slave: s.slave, Hostname: s.host, Address: s.address, Attributes: s.attributes, Domain: s.domain, Launched: c.now}
	if m.unit.group && m == m.unit.members[0] { // for LeaderVariable, of members that are accepted earlier
		m.at.Ports = slices.Collect(got.ports.Values())
	}
	m.ended = false
	m.class.set.count(m, 1)
	c.slaves[s.slave]++
	return after
}

// unassign undoes assign, except for the slot.
func (c *Core) unassign(m *member) {
	m.class.set.count(m, -1)
	m.discounted = 0
	c.decrementSlave(m.at.Slave)
	m.at = core.Placed{}
}

// resize sets what is left of a slot, and updates every index.
func (c *Core) resize(f *roleIndex, s *slot, left remainder) {
	if s.ordered {
		f.byScore.Delete(s)
		f.used.Delete(s)
	}
	s.remainder = left
	f.update(s, left.free)
	if s.ordered {
		f.order(c, s)
	}
}

// update sets the free resources of a slot in all trees.
func (f *roleIndex) update(s *slot, v vector) {
	f.all.update(s.pos, v)
	for _, g := range f.fields {
		if g.trees != nil {
			p := g.places[s.pos]
			p.tree.update(p.pos, v)
		}
	}
}

// order enters a slot into the orders by score.
func (f *roleIndex) order(c *Core, s *slot) {
	s.score, s.ordered = f.scoreOf(&s.free), true
	f.byScore.Set(s)
	if c.slaves[s.slave] > 0 {
		f.used.Set(s)
	}
}

// scoreOf sums a vector's shares of the largest offers. A vector that covers another has no lower
// score.
func (f *roleIndex) scoreOf(v *vector) int64 {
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

// buildOrders sorts the slots by score when a class first needs that.
func (f *roleIndex) buildOrders(c *Core) {
	if f.byScore != nil {
		return
	}
	f.byScore, f.used = ordered.NewTree(lessScore), ordered.NewTree(lessScore)
	for _, s := range f.all.slots {
		f.order(c, s)
	}
}

// undo reverts the placements after the first n of the log.
func (c *Core) undo(f *roleIndex, n int) {
	r := c.run
	for len(r.log) > n {
		x := r.log[len(r.log)-1]
		r.log = r.log[:len(r.log)-1]
		x.s.launches = x.s.launches[:len(x.s.launches)-1]
		c.unassign(x.m)
		c.resize(f, x.s, x.rest)
	}
}

func (c *Core) decrementSlave(id offer.SlaveID) {
	c.slaves[id]--
	if c.slaves[id] == 0 {
		delete(c.slaves, id)
	}
}

// finishRun accepts or declines every offer of the run, except those that are held for a group.
func (c *Core) finishRun() {
	r := c.run
	c.run, c.searcher = nil, searcher{}
	fresh := c.pool.list[len(r.slots):]
	var keep []*slot
	unused := map[string]*Decline{}
	for _, s := range r.slots {
		switch {
		case s.rescinded: // nothing is left to answer
		case len(s.launches) > 0 || len(s.cleared) > 0:
			c.accept(s)
		case s.held:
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
			if c.pool.byOffer[id] == s {
				delete(c.pool.byOffer, id)
			}
		}
		if c.pool.slots[s.slotKey] == s {
			delete(c.pool.slots, s.slotKey)
		}
	}
	// Queue order keeps sets together and inserts timers in ascending order, which is faster.
	for _, u := range r.placed {
		if u.phase != placed {
			continue // its slot was rescinded
		}
		c.recordLaunch(u)
	}
	for _, role := range c.order {
		role.maintenanceOffers = 0
		if d := unused[role.name]; d != nil {
			c.decline(role, d.Offers)
		}
	}
	c.pool.list = append(keep, fresh...)
	if len(fresh) > 0 {
		c.pool.due = c.now.Add(max(c.cfg.Gather, 0))
	}
	if len(keep) == 0 && c.hold.unit != nil {
		c.releaseHold()
	}
}

// abortRun ends a run whose offers are void. The units that it has placed wait again.
func (c *Core) abortRun() {
	if c.run == nil {
		return
	}
	for _, s := range c.run.slots {
		c.unplace(s)
	}
	c.run, c.searcher = nil, searcher{}
}

// removeSlot takes a slot that was rescinded out of the run.
func (r *run) removeSlot(c *Core, s *slot) {
	c.unplace(s)
	if i := slices.Index(c.pool.list, s); i >= len(r.slots) {
		c.pool.remove(s)
		return
	}
	c.resize(r.indexes[s.role], s, remainder{})
}

// unplace returns the units that were placed on a slot to the queue, and frees their places on
// other slots too.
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
		c.resize(c.run.indexes[s.role], s, remainderOf(s.all().Add(found)))
		return
	}
}
