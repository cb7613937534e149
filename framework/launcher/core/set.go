package core

// A set is tasks that constraints count together.
type set struct {
	name    string
	members int // that wait or run
	version uint64
	slaves  counts    // how many are placed on each
	tallies []*tally  // one for each field that is watched
	placed  []*member // in no order

	demands []*demand // whose limits depend on the set
	all     *demands  // set with the first of them

	considered considered
}

// changed notes that the members or their places have changed.
func (s *set) changed() {
	s.version++
	for _, d := range s.demands {
		s.all.touch(d)
	}
}

// A tally counts the placed tasks of a set by the value of one field.
type tally struct {
	field  string
	counts       // those of a run are kept when they are zero
	used   int   // values that any task has
	having []int // having[n] is how many values n tasks have, for n above 0
	placed int
	low    int // what least says, if it is fresh
	fresh  bool
}

func (c *Core) setOf(name string) *set {
	s := c.sets[name]
	if s == nil {
		s = &set{name: name}
		c.sets[name] = s
	}
	return s
}

// leave takes a task that has ended out of its set.
func (c *Core) leave(s *set) {
	s.changed()
	if s.members--; s.members == 0 {
		delete(c.sets, s.name)
	}
}

// watch begins to count by a field.
func (s *set) watch(field string) *tally {
	for _, t := range s.tallies {
		if t.field == field {
			return t
		}
	}
	t := &tally{field: field}
	s.tallies = append(s.tallies, t)
	for _, m := range s.placed {
		t.add(m.at.value(field), 1)
	}
	return t
}

// count enters or removes a placed task.
func (s *set) count(m *member, n int) {
	if n > 0 {
		s.placed = append(s.placed, m)
		m.seat = len(s.placed)
	} else { // the last one takes its seat
		last := s.placed[len(s.placed)-1]
		s.placed[m.seat-1], last.seat = last, m.seat
		s.placed[len(s.placed)-1] = nil
		s.placed, m.seat = s.placed[:len(s.placed)-1], 0
	}
	s.changed()
	if i := s.slaves.at(string(m.at.Slave)); s.slaves.list[i].n+n == 0 {
		s.slaves.drop(i)
	} else {
		s.slaves.list[i].n += n
	}
	for _, t := range s.tallies {
		t.add(m.at.value(t.field), n)
	}
}

func (p *Placed) value(field string) value { return valueOf(field, p.Hostname, p.Domain, p.Attributes) }

func (t *tally) add(v value, n int) {
	if !v.known {
		return
	}
	i := t.at(v.text)
	old, now := t.list[i].n, t.list[i].n+n
	t.list[i].n = now
	t.placed += n
	for len(t.having) <= max(old, now) {
		t.having = append(t.having, 0)
	}
	t.fresh = false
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

// least is the fewest tasks that a value has which has any.
func (t *tally) least() int {
	if t.fresh {
		return t.low
	}
	t.low, t.fresh = 0, true
	for n, values := range t.having {
		if n > 0 && values > 0 {
			t.low = n
			break
		}
	}
	return t.low
}

// above is how many values have more than n tasks.
func (t *tally) above(n int) int {
	sum := 0
	for i := n + 1; i < len(t.having); i++ {
		sum += t.having[i]
	}
	return sum
}

// few is how many names are compared one by one. Most sets are small: maps would cost more than all else that is known of them.
const few = 16

// A counts has a number for each name that was asked for by at, until it is dropped.
type counts struct {
	list    []count
	index   map[string]int // where in the list they are; nil for a few
	dropped int            // so often was the order of the list changed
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

// of is the number of a name, 0 if there is none.
func (c *counts) of(name string) int {
	if i, known := c.find(name); known {
		return c.list[i].n
	}
	return 0
}

// at is where in the list a name is, until another one is dropped.
func (c *counts) at(name string) int {
	i, known := c.find(name)
	if known {
		return i
	}
	c.list = append(c.list, count{name: name})
	if c.index != nil {
		c.index[name] = len(c.list) - 1
	} else if len(c.list) > few {
		c.index = make(map[string]int, 2*len(c.list))
		for i := range c.list {
			c.index[c.list[i].name] = i
		}
	}
	return len(c.list) - 1
}

// drop removes what is at i of the list. The last one takes its place.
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
