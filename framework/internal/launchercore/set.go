package launchercore

import (
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
)

// A set is the tasks that constraints and Spread count together.
type set struct {
	name      string
	members   int       // tasks that wait or run
	ungrouped int       // placed members that GROUP_BY ignores
	version   uint64    // grows with every change
	slaves    counts    // how many are placed on each
	tallies   []*tally  // one for each field that is watched
	placed    []*member // in no order

	demands []*demand // whose limits depend on the set
	all     *demands  // set with the first of them

	considered offerStats
}

// changed notes that the members or their places have changed.
func (s *set) changed() {
	s.version++
	for _, d := range s.demands {
		s.all.touch(d)
	}
}

// A tally counts the placed tasks of a set by the value of one field, for the constraints with one
// operator.
type tally struct {
	field    string
	op       core.Operator
	counts         // a search may add entries that stay at zero
	used     int   // values that any task has
	having   []int // having[n] is how many values n tasks have, for n above 0
	placed   int
	low      int  // the cached result of least
	lowValid bool // low is valid
	expected int  // how many values GROUP_BY is to use; 0 leaves that to the rule
}

// joinSet enters a new member in its set. A task that names none gets a set of its own. The result
// is nil for a warm call (a function call in a long-lived worker) whose place depends on no other
// task. Such calls are many, so they share one class and one set that does not count its members.
func (c *Core) joinSet(m *member) *set {
	t := m.task
	name := t.Set
	if name == "" {
		if warmcall.Is(&t.Task) && len(t.Constraints) == 0 && !isResident(t) && !m.unit.group {
			return nil
		}
		name = "\x00" + string(t.Task.ID) // the prefix keeps it apart from the names of sets
	}
	s := c.sets[name]
	if s == nil {
		s = &set{name: name}
		if groups := c.regrouped[name]; groups != nil {
			s.expect(groups)
		}
		c.sets[name] = s
	}
	s.members++
	s.changed()
	return s
}

// counted reports whether the set keeps track of its members. Otherwise it stands for a set of one
// for each of them, and has only their statistics.
func (s *set) counted() bool { return s.name != "" }

// leaveSet takes a task that has ended out of its set.
func (c *Core) leaveSet(s *set) {
	if !s.counted() {
		return
	}
	s.changed()
	s.members--
	if s.members == 0 {
		delete(c.sets, s.name)
	}
}

// tallyFor returns the tally of a field and an operator, and builds it on first use.
func (s *set) tallyFor(field string, op core.Operator) *tally {
	for _, t := range s.tallies {
		if t.field == field && t.op == op {
			return t
		}
	}
	t := &tally{field: field, op: op}
	s.tallies = append(s.tallies, t)
	for _, m := range s.placed {
		t.count(m, 1)
	}
	return t
}

// count adds a placed member to the counts if n is 1, and removes it if n is -1.
func (s *set) count(m *member, n int) {
	if !s.counted() {
		return
	}
	if n > 0 {
		s.placed = append(s.placed, m)
		m.setIndex = len(s.placed)
	} else { // move the last member into its position
		last := s.placed[len(s.placed)-1]
		s.placed[m.setIndex-1], last.setIndex = last, m.setIndex
		s.placed[len(s.placed)-1] = nil
		s.placed, m.setIndex = s.placed[:len(s.placed)-1], 0
	}
	s.changed()
	if m.discounted.has(core.GroupBy) {
		s.ungrouped += n
	}
	if i := s.slaves.at(string(m.at.Slave)); s.slaves.list[i].n+n == 0 {
		s.slaves.drop(i)
	} else {
		s.slaves.list[i].n += n
	}
	for _, t := range s.tallies {
		t.count(m, n)
	}
}

func placedValue(p *core.Placed, field string) value {
	return valueOf(field, p.Hostname, p.Domain, p.Attributes)
}

// count adds n to the value of a member's slave.
func (t *tally) count(m *member, n int) {
	v := placedValue(&m.at, t.field)
	if !v.known || m.discounted.has(t.op) {
		return
	}
	i := t.at(v.text)
	old, now := t.list[i].n, t.list[i].n+n
	t.list[i].n = now
	t.placed += n
	for len(t.having) <= max(old, now) {
		t.having = append(t.having, 0)
	}
	t.lowValid = false
	switch {
	case old > 0:
		t.having[old]--
	case now > 0:
		t.used++
	}
	if now > 0 {
		t.having[now]++
	} else if old > 0 {
		t.used--
		t.drop(i)
	}
}

func (t *tally) groups() int { return t.used }

// least returns the smallest count among the values that have any task, or are expected to.
func (t *tally) least() int {
	if t.used < t.expected {
		return 0
	}
	if t.lowValid {
		return t.low
	}
	t.low, t.lowValid = 0, true
	for n, values := range t.having {
		if n > 0 && values > 0 {
			t.low = n
			break
		}
	}
	return t.low
}

// above returns how many values have more than n tasks.
func (t *tally) above(n int) int {
	sum := 0
	for i := n + 1; i < len(t.having); i++ {
		sum += t.having[i]
	}
	return sum
}

// smallCounts is the size up to which a counts has no map. Most sets are small, and a map would be
// most of their cost.
const smallCounts = 16

// A counts maps names to numbers, and gives each name a position that holds until a name is
// dropped.
type counts struct {
	list    []count
	index   map[string]int // where in the list they are; nil for a few
	dropped int            // counts removals, each of which invalidates positions
}

type count struct {
	name string
	n    int
}

func (c *counts) find(name string) (i int, known bool) {
	if c.index != nil {
		i, known = c.index[name]
		return i, known
	}
	for i := range c.list {
		if c.list[i].name == name {
			return i, true
		}
	}
	return 0, false
}

// of returns the number of a name, or 0.
func (c *counts) of(name string) int {
	if i, known := c.find(name); known {
		return c.list[i].n
	}
	return 0
}

// at returns the position of a name, and adds the name if it is new.
func (c *counts) at(name string) int {
	i, known := c.find(name)
	if known {
		return i
	}
	c.list = append(c.list, count{name: name})
	if c.index != nil {
		c.index[name] = len(c.list) - 1
	} else if len(c.list) > smallCounts {
		c.index = make(map[string]int, 2*len(c.list))
		for i := range c.list {
			c.index[c.list[i].name] = i
		}
	}
	return len(c.list) - 1
}

// drop removes the name at position i. The last name takes its place.
func (c *counts) drop(i int) {
	last := len(c.list) - 1
	if c.index != nil {
		c.index[c.list[last].name] = i
		delete(c.index, c.list[i].name)
	}
	c.list[i], c.list[last] = c.list[last], count{}
	c.list = c.list[:last]
	c.dropped++
}
