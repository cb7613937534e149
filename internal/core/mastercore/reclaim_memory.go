package mastercore

// RunningTimeKind is the registry item, with an empty key, in which the shell stores a runclock.Clock.
const RunningTimeKind = "running-time"

// reclaimMemory frees what forgotten frameworks and slaves have left behind.
func (c *Core) reclaimMemory() {
	c.dropStaleTimers()
	c.planner.Reclaim()
	c.frameworks.freeUnused(func(f *framework) bool {
		return f.state == frameworkAbsent && !f.busy && f.waiting == nil
	})
	c.slaves.freeUnused(func(s *slave) bool {
		forgotten := !s.exists() && s.info.ID == ""
		return forgotten && !s.busy && s.extra.deferredOnly() == nil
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
