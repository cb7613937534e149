package marathoncore

import (
	"fmt"
	"maps"
	"strings"
	"time"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

// A health check that reaches neither an instance nor its slave says nothing about the instance. If
// the slave is dead, the master reports that. Otherwise this scheduler's own network is at fault.

const (
	// cutOffAfter is how long a slave must be out of reach before that is reported. By then the master
	// has usually noticed a dead one.
	cutOffAfter = 30 * time.Second
	// maxCutOffNames is how many slaves the problem names.
	maxCutOffNames = 5
)

// An unreachedSlave is a slave that no health check has reached since some time.
type unreachedSlave struct {
	since    time.Time
	instance *instance // of the last check that tried
	check    *health
}

// noteReach records whether a check has reached its slave, and reports whether its result counts.
func (c *Core) noteReach(i *instance, h *health, ev *Probed) (counts bool) {
	slave := string(i.at.Slave)
	wasUnreached := h.unreached
	h.unreached = ev.Unreached && !ev.OK
	if !h.unreached {
		delete(c.unreached, slave)
		answered := ev.OK || ev.Status > 0
		return answered || !wasUnreached // the cut may have ended while this check was under way
	}
	h.cause = ev.Cause
	s, known := c.unreached[slave]
	if !known {
		s.since = c.now
	}
	s.instance, s.check = i, h
	c.unreached[slave] = s
	c.scheduleReview()
	return false
}

// outdated reports whether the slave is no longer known to be connected and checked.
func (s unreachedSlave) outdated(c *Core) bool {
	return c.disconnected || c.instances[s.instance.id] != s.instance || unreachable(s.instance.state)
}

// cutOffSlaves returns the slaves that the master reaches, and this scheduler does not.
func (c *Core) cutOffSlaves() (slaves []unreachedSlave) {
	for _, id := range sortedKeys(c.unreached) {
		if s := c.unreached[id]; !s.outdated(c) && c.now.Sub(s.since) >= cutOffAfter {
			slaves = append(slaves, s)
		}
	}
	return slaves
}

// reviewReach forgets outdated slaves, and returns the problem about the others.
func (c *Core) reviewReach() []offer.Problem {
	maps.DeleteFunc(c.unreached, func(_ string, s unreachedSlave) bool { return s.outdated(c) })
	slaves := c.cutOffSlaves()
	if len(slaves) == 0 {
		return nil
	}
	var hosts []string
	for _, s := range slaves[:min(len(slaves), maxCutOffNames)] {
		hosts = append(hosts, s.instance.at.Hostname)
	}
	if more := len(slaves) - len(hosts); more > 0 {
		hosts = append(hosts, fmt.Sprintf("and %d more", more))
	}
	return []offer.Problem{{Code: "health-checks-cut-off", Severity: offer.SeverityWarning, Kind: "service", Subject: "/",
		Message: "is not health-checked on slaves that the leading Marathon cannot reach: " + strings.Join(hosts, ", "),
		Advice:  "Repair the network between Marathon and these slaves, or use MESOS_HTTP checks, which slaves run themselves."}}
}

// CutOffProbes returns a health check for each connected slave that this scheduler cannot reach. A
// standby that reaches one should take over. There are none while a takeover would interrupt the copy
// of a volume.
func (c *Core) CutOffProbes() (probes []marathontypes.Probe) {
	if len(c.holds) > 0 {
		return nil
	}
	for _, s := range c.cutOffSlaves() {
		probes = append(probes, marathontypes.Probe(s.instance.healthProbe(s.check)))
	}
	return probes
}
