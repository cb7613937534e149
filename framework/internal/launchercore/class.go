package launchercore

import (
	"encoding/binary"
	"slices"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A class is an equivalence class of members with identical requirements. If one member finds no
// slot in a run, the others are not tried. Core.classes holds it while refs is positive.
type class struct {
	key    string
	refs   int
	role   string
	policy core.Policy
	set    *set
	rules  []*rule
	widens bool // a placement can make another slot acceptable (GROUP_BY)

	preferences []*rule
	missedRun   uint64 // the run for which leastMissed holds
	leastMissed int    // every slot that fits misses at least so much; see missedBy

	shape   string  // key without the name of a one-task set; equal shapes can share a demand
	limited bool    // a rule counts the other tasks of its set
	demand  *demand // the newest one of a limited class

	want           resource.Resources // excludes the ports that are requested by count
	ports          int
	vector         vector      // want and ports as amounts
	lastAllocation *allocation // the last allocation from a plain slot, reused by the next task
	exact          bool        // the vector is not enough: full resource lists must be matched
	executor       *offer.Executor
	function       string
	seats          string // see seatClass
	needs          offer.Needs
	accepted       []string      // roles whose reservations it may use; none: all
	resident       bool          // its tasks have volumes, so their resources get reserved
	slave          offer.SlaveID // the only one that will do; empty: any

	failedRun     uint64        // the last run in which it found no slot
	failedVersion uint64        // the version of its set at that time
	diagnosis     diagnosis     // why it found no slot
	prepared      uint64        // the run for which the fields below are valid
	fields        []*fieldIndex // the index of each rule's field
	tallies       []*tally      // the tally of each rule; nil unless it depends on the set
	counts        []int         // the position of each of the driver's values in the driver rule's tally
	countsStale   int           // the tally's dropped counter when counts was computed
	driver        *fieldIndex   // the field index that drives searches; nil if no field has trees
	driverRule    int           // the index in rules of the driver's rule
}

// classOf finds or makes the class of a member, given the result of joinSet.
func (c *Core) classOf(m *member, s *set) *class {
	t := m.task
	key := c.classKey(m, s)
	if found := c.classes[string(key)]; found != nil {
		found.refs++
		return found
	}
	if s == nil {
		s = new(set)
	}
	k := &class{key: string(key), refs: 1, role: m.unit.role, policy: t.Policy, set: s, want: needOf(t), resident: isResident(t), ports: t.Ports,
		accepted: t.AcceptedRoles, function: functionOf(t), needs: slaveNeeds(t), slave: t.Slave}
	k.shape = k.key
	if t.Set == "" {
		k.shape = k.key[:len(k.key)-len(s.name)]
	}
	if k.policy == 0 {
		k.policy = c.cfg.Policy
	}
	if e := t.Task.Executor; e != nil {
		k.executor = e
		k.want = k.want.Add(e.Resources)
	}
	for _, con := range t.Constraints {
		r := c.retainRule(con)
		k.rules = append(k.rules, r)
		k.widens = k.widens || r.widens()
		if r.dependsOnSet() {
			s.tallyFor(r.Field, r.Op)
			k.limited = t.Set != ""
		}
	}
	for _, con := range t.Preferences {
		k.preferences = append(k.preferences, c.retainRule(con))
	}
	k.vector = measure(k.want)
	k.vector[dimPorts] += int64(k.ports)
	k.lastAllocation = &allocation{found: k.want}
	if k.ports > 0 {
		k.lastAllocation.found = k.want.Add(resource.Resources{resource.NewRanges(resource.Ports, resource.Range{Begin: 1, End: 1})})
	}
	k.exact = k.costlyExecutor() || k.resident || k.slave != "" || len(k.accepted) > 0 || slices.ContainsFunc(k.want, func(r resource.Resource) bool {
		return r.Type != resource.ScalarType || !isPlain(&r) || r.Reserved() || !slices.Contains(dimNames[:dimPorts], r.Name)
	})
	k.seats = k.seatClass()
	c.classes[k.key] = k
	return k
}

// retainRule returns a valid constraint compiled. Release it with releaseRules.
func (c *Core) retainRule(con core.Constraint) *rule {
	r := c.rules[con]
	if r == nil {
		var err error
		if r, err = compileConstraint(con); err != nil {
			panic(err) // it was validated
		}
		c.rules[con] = r
	}
	r.refs++
	return r
}

func (c *Core) releaseRules(rules []*rule) {
	for _, r := range rules {
		r.refs--
		if r.refs == 0 {
			delete(c.rules, r.key)
		}
	}
}

// classKey encodes everything by which classes differ.
func (c *Core) classKey(m *member, s *set) []byte {
	text := func(b []byte, x string) []byte {
		return append(binary.AppendUvarint(b, uint64(len(x))), x...)
	}
	t := m.task
	b := append(c.buf[:0], 0, 0, 0, 0, byte(t.Policy))
	b = text(text(text(b, m.unit.role), functionOf(t)), string(t.Slave))
	b = binary.AppendUvarint(b, uint64(t.Ports))
	needs := slaveNeeds(t)
	b = text(text(binary.AppendUvarint(b, uint64(needs.Abilities)), needs.User), needs.Runner)
	for _, list := range [...][]core.Constraint{t.Constraints, t.Preferences} {
		b = binary.AppendUvarint(b, uint64(len(list)))
		for _, con := range list {
			b = text(text(append(b, byte(con.Op)), con.Field), con.Value)
		}
	}
	b = binary.AppendUvarint(b, uint64(len(t.AcceptedRoles)))
	for _, r := range t.AcceptedRoles {
		b = text(b, r)
	}
	if e := t.Task.Executor; e != nil {
		b = text(b, string(e.ID))
		b = e.Resources.AppendKey(append(b, 1))
	}
	b = needOf(t).AppendKey(append(b, byte(len(t.Volumes))))
	binary.BigEndian.PutUint32(b, uint32(len(b))) // where the name begins
	if s != nil {
		b = append(b, s.name...)
	}
	c.buf = b
	return b
}

// costlyExecutor reports whether the tasks have an executor with resources of its own. What such a
// task needs depends on whether the executor runs already.
func (k *class) costlyExecutor() bool { return k.executor != nil && !k.executor.Resources.Empty() }

func (c *Core) releaseClass(k *class) {
	k.refs--
	if k.refs == 0 {
		delete(c.classes, k.key)
		c.releaseRules(k.rules)
		c.releaseRules(k.preferences)
	}
}

// stuck reports whether the class has found no slot in this run, and nothing has changed that could
// give it one.
func (k *class) stuck(run uint64) bool {
	return k.failedRun == run && (!k.widens || k.failedVersion == k.set.version)
}

// fit returns the resources that a task of the class would get from a slot.
func (k *class) fit(s *slot) (*allocation, bool) {
	if s.plain && !k.exact {
		return k.allocatePlain(s), true
	}
	if k.slave != "" && k.slave != s.slave {
		return nil, false
	}
	want, left := k.want, k.accepts(s.all())
	if k.executor != nil && slices.Contains(s.executors, k.executor.ID) {
		want, _ = want.Sub(k.executor.Resources)
	}
	if k.resident {
		left = left.Unreserved()
	}
	found, ports, ok := pickResources(left, want, k.ports)
	return &allocation{found: found, ports: ports}, ok
}

// accepts returns the offered resources that tasks of the class may use.
func (k *class) accepts(offered resource.Resources) resource.Resources {
	if len(k.accepted) == 0 {
		return offered
	}
	return offered.Filter(func(r resource.Resource) bool { return slices.Contains(k.accepted, r.Role()) })
}

// pickResources finds want and n further ports in left.
func pickResources(left, want resource.Resources, n int) (found resource.Resources, ports resource.Ranges, ok bool) {
	found, ok = left.Find(want)
	if !ok || n == 0 {
		return found, nil, ok
	}
	// Ports that are requested by number must not be allocated twice.
	var free resource.Ranges
	for i := range left {
		if r := &left[i]; r.Name == resource.Ports && r.Type == resource.RangesType && isPlain(r) {
			free = free.Add(r.Ranges)
		}
	}
	free = free.Sub(found.RangesOf(resource.Ports))
	if free.Count() < uint64(n) {
		return nil, nil, false
	}
	ports = free.Take(uint64(n))
	more, ok := left.Find(resource.Resources{resource.NewRanges(resource.Ports, ports...)})
	return found.Add(more), ports, ok
}

// allocatePlain returns a task's share of a plain slot that is large enough: its amounts, and the lowest
// ports.
func (k *class) allocatePlain(s *slot) *allocation {
	if k.ports == 0 {
		return k.lastAllocation
	}
	var few [4]resource.Range
	if ports := s.lowestPorts(few[:0], k.ports); !slices.Equal(ports, k.lastAllocation.ports) {
		k.lastAllocation = &allocation{found: slices.Clone(k.lastAllocation.found), ports: slices.Clone(ports)}
		for i := range k.lastAllocation.found {
			if r := &k.lastAllocation.found[i]; r.Name == resource.Ports {
				r.Ranges = k.lastAllocation.ports
			}
		}
	}
	return k.lastAllocation
}
