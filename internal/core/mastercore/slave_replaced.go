package mastercore

import (
	"strings"
	"time"

	"github.com/meros-project/meros/offer"
)

// A slave that has lost its work directory, as with a container's volume, comes back under a new ID.
// Its old record is never marked gone for that: the directory may only have been unmounted.
//
// An equal host name and address are only a hint. Slaves choose them, and cloned machines behind
// different NATs share them. So a slave with tasks keeps at least the usual time to reconnect.

// markPredecessors marks as replaced the absent slaves that have the host name and address of the
// new slave with that number.
func (c *Core) markPredecessors(successor uint32) {
	found := c.predecessors(successor)
	for _, n := range found {
		s := c.slaves.mut(n)
		s.replaced = true
		if wait := c.waitForReplaced(s); wait < c.timeLeft(s) {
			c.waitFor(n, s, wait)
		}
	}
	if len(found) > 0 {
		c.recordAbsences()
	}
}

// predecessors returns none if the successor's address is evidently not its own in the cluster.
func (c *Core) predecessors(successor uint32) (found []uint32) {
	info := c.slaves.get(successor).info
	allPresent := c.counts.silent == 0 && c.counts.unreachable == 0
	if allPresent || info.Address == "" || isLoopbackAddress(info.Address) {
		return nil
	}
	for n, s := range c.slaves.all() {
		if n >= successor {
			break
		}
		if s.info.Address != info.Address || s.info.Hostname != info.Hostname {
			continue
		}
		if s.connected() {
			return nil
		}
		if s.state != slaveGone && !s.replaced {
			found = append(found, n)
		}
	}
	return found
}

func isLoopbackAddress(address string) bool {
	return strings.HasPrefix(address, "127.") || strings.HasPrefix(address, "[::1]:") || strings.HasPrefix(address, "localhost:")
}

// waitForReplaced returns the longest that a replaced slave is still awaited. Until then it counts
// towards the brake.
func (c *Core) waitForReplaced(s *slave) time.Duration {
	switch {
	case s.state == slaveRecovering: // its tasks are unknown, so it loses only the extra time of a restart
		_, usual := c.cfg.Timeouts(c.counts.admitted)
		usual = max(usual, c.cfg.ReconnectTimeout)
		return max(usual-time.Duration(c.tick-s.silentSince), 0)
	case c.hasWorkToLose(s):
		return c.timeLeft(s)
	}
	return 0
}

// hasWorkToLose reports whether a slave may run a task, or hold a result that it has not delivered.
func (c *Core) hasWorkToLose(s *slave) bool {
	for slot := s.tasks.head; slot != 0; {
		t := c.tasks.records.get(slot)
		if !t.state.Terminal() && t.latest != offer.Gone {
			return true
		}
		slot = t.inSlave.next
	}
	return len(s.orphans) > 0
}

// replacedSlaves returns the numbers of at most limit replaced slaves, newest first.
func (c *Core) replacedSlaves(limit int) (numbers []uint32) {
	for n, s := range c.slaves.backward() {
		if s.replaced && s.state != slaveGone && len(numbers) < limit {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// unreachableProblem needs no attention if the slave has no volumes, and is ephemeral or replaced. Only a
// framework knows whether it still waits for a task there, so launchers report that themselves.
func unreachableProblem(s *slave) offer.Problem {
	id := string(s.info.ID)
	if !s.replaced && s.lossIsRoutine() {
		return offer.Problem{Code: "slave-unreachable", Severity: offer.SeverityInfo, Kind: "slave", Subject: id, Since: s.since,
			Message: "is ephemeral and unreachable", Advice: "If work waits for it and it will not return, run: meros gone " + id}
	}
	if !s.replaced {
		return offer.Problem{Code: "slave-unreachable", Severity: offer.SeverityWarning, Kind: "slave", Subject: id, Since: s.since,
			Message: "is unreachable", Advice: "Check its host and network. If it will not return, run: meros gone " + id}
	}
	replaced := offer.Problem{Code: "slave-replaced", Severity: offer.SeverityInfo, Kind: "slave", Subject: id, Since: s.since,
		Message: "is unreachable, and a new slave has registered with its host name and address",
		Advice:  "If work waits for it, bring back its work directory, or give it up with: meros gone " + id}
	if s.mayHaveVolumes() {
		replaced.Severity = offer.SeverityWarning
		replaced.Message += ", but without its persistent volumes"
	}
	return replaced
}
