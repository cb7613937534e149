package mastercore

import (
	"strings"

	"github.com/meros-project/meros/offer"
)

// A slave that has lost its work directory, as with a container's volume, comes back under a new ID.
// Its old record is never marked gone for that: the directory may only have been unmounted.

// A slaveSite is a host name and an address, which only one slave can have at a time.
type slaveSite struct{ hostname, address string }

// siteOf returns false for a slave without an address that is its own in the whole cluster.
func siteOf(s *slave) (slaveSite, bool) {
	address := s.info.Address
	loopback := strings.HasPrefix(address, "127.") || strings.HasPrefix(address, "[::1]:") || strings.HasPrefix(address, "localhost:")
	return slaveSite{s.info.Hostname, address}, address != "" && !loopback
}

// giveUpPredecessors ends the wait for absent slaves whose site a new slave has taken. They would
// hold up their tasks' replacement, and count towards the brake.
func (c *Core) giveUpPredecessors(successor *slave) {
	site, unique := siteOf(successor)
	if !unique || c.counts.silent == 0 {
		return
	}
	for n := uint32(1); n <= c.maxSlave; n++ {
		s := c.slaves.get(n)
		if s == nil || !s.silent || s.connected() {
			continue
		}
		awaited := s.due != 0 // otherwise it has timed out already
		if other, _ := siteOf(s); other == site && awaited {
			c.waitFor(n, c.slaves.mut(n), 0)
		}
	}
}

// occupiedSites returns the admitted slaves by site. The map is never ranged over.
func (v *viewData) occupiedSites() map[slaveSite]offer.SlaveID {
	sites := map[slaveSite]offer.SlaveID{}
	for n := uint32(1); n <= v.maxSlave; n++ {
		s := v.slaves.get(n)
		if s == nil || s.state != slaveRegistered && s.state != slaveRecovering {
			continue
		}
		if site, unique := siteOf(s); unique {
			sites[site] = s.info.ID
		}
	}
	return sites
}

// unreachableProblem needs no attention if the slave has a successor and no known volumes.
func unreachableProblem(s *slave, sites map[slaveSite]offer.SlaveID) offer.Problem {
	id := string(s.info.ID)
	p := offer.Problem{Code: "slave-unreachable", Severity: offer.SeverityWarning, Kind: "slave", Subject: id, Since: s.since,
		Message: "is unreachable", Advice: "Check its host and network. If it will not return, run: meros gone " + id}
	site, _ := siteOf(s)
	if sites[site] == "" {
		return p
	}
	replaced := offer.Problem{Code: "slave-replaced", Severity: offer.SeverityInfo, Kind: "slave", Subject: id, Since: s.since,
		Message: "was replaced by " + string(sites[site]) + ", which has its address and another work directory",
		Advice:  "If work waits for its volumes, bring back its work directory, or give them up with: meros gone " + id}
	if !s.info.Resources.Volumes().Empty() {
		replaced.Severity = offer.SeverityWarning
	}
	return replaced
}
