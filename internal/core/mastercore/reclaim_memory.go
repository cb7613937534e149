package mastercore

import "math"

// RunningTimeKind is the registry item, with an empty key, in which the shell stores a runclock.Clock.
const RunningTimeKind = "running-time"

// reclaimMemory frees what forgotten frameworks and slaves have left behind.
func (c *Core) reclaimMemory() {
	c.dropStaleTimers()
	c.frameworks.shareTombstones(func(f *framework) (byte, bool) {
		return 0, f.state == frameworkAbsent && !f.busy && f.waiting == nil
	})
	c.slaves.shareTombstones(func(s *slave) (byte, bool) {
		forgotten := s.state == slaveAbsent || s.state == slaveGone
		return byte(s.state), forgotten && s.info.ID == "" && !s.busy && s.extra == nil && s.leaseDue == 0
	})
}

// dropStaleTimers removes the failover timeouts that no longer apply. They may be years away.
func (c *Core) dropStaleTimers() {
	old := c.timers.queue
	c.timers.queue = nil
	for _, e := range old {
		t := e.Value
		if t.kind != timerFramework || c.frameworks.get(uint32(t.of)).due == t.at {
			c.timers.queue.Push(e, nil)
		}
	}
}

// sharedPage is the version of a page that stands at several indexes, so that mut always copies it.
const sharedPage = math.MaxUint64

// shareTombstones keeps one copy of the pages that hold nothing but the same tombstones. Items for
// which tombstone reports the same kind must be interchangeable.
func (p *paged[T, Items]) shareTombstones(tombstone func(*T) (kind byte, ok bool)) {
	shared := map[string]*page[Items]{} // by the kinds of its items; never ranged over
	var kinds []byte
	var previous, replacement *page[Items]
	for n, pg := range p.dir {
		if pg == nil {
			continue
		}
		if pg == previous {
			p.dir[n] = replacement
			continue
		}
		kinds = kinds[:0]
		for i := range len(pg.items) {
			if kind, ok := tombstone(&pg.items[i]); ok {
				kinds = append(kinds, kind)
			}
		}
		if len(kinds) < len(pg.items) {
			continue
		}
		if shared[string(kinds)] == nil {
			shared[string(kinds)] = &page[Items]{version: sharedPage, items: pg.items}
		}
		previous, replacement = pg, shared[string(kinds)]
		p.dir[n] = replacement
	}
}
