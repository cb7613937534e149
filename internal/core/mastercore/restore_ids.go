package mastercore

import (
	"time"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// Two restores of one backup count on from the same number, so a slave may hold an ID that this
// cluster has yet to issue. It is adopted, and new slaves wait until it has had time to return.

const (
	// slaveIDWait is how long new slaves wait for their IDs after a restore.
	slaveIDWait = 15 * time.Second
	// maxAdoptedLead bounds how far adoptions raise the counter in one reign.
	maxAdoptedLead = 16 * registry.MaxSlaveLead
)

// slaveIDs is what a restore means for the IDs of slaves.
type slaveIDs struct {
	waiting bool
	parked  []*admission // in order of arrival
	ceiling uint64       // the highest number that may be adopted; zero if the cluster was never restored
}

func (c *Core) loadSlaveIDs(items *registry.Items) {
	if c.cfg.Reign >= registry.SkippedReigns {
		c.slaveIDs.ceiling = uint64(c.maxSlave) + maxAdoptedLead
	}
	if items.SlaveIDsWait() {
		c.slaveIDs.waiting = true
		c.timers.set(timerSlaveIDs, 0, c.in(slaveIDWait))
	}
}

func (c *Core) proposeAdmission(a *admission) {
	if c.slaveIDs.waiting {
		c.slaveIDs.parked = append(c.slaveIDs.parked, a)
		return
	}
	c.proposeKeyed(a.key, a, &registry.AdmitSlave{Slave: a.info, Owner: a.owner})
}

func (c *Core) endSlaveIDWait() {
	parked := c.slaveIDs.parked
	c.slaveIDs.waiting, c.slaveIDs.parked = false, nil
	c.propose(&slaveIDWaitEnded{}, &registry.ChangeItems{Changes: []registry.ItemChange{registry.EndSlaveIDWait()}})
	for _, a := range parked {
		if c.conns[a.conn] == nil {
			delete(c.admitting, a.key)
			continue
		}
		c.proposeAdmission(a)
	}
}

type slaveIDWaitEnded struct{}

func (*slaveIDWaitEnded) committed(*Core, []registry.Result) {}

// adoption is a slave with a number above the counter that waits for the registry.
type adoption struct {
	n uint32
	d *reregistration
}

// adoptSlave handles a re-registration under an ID that this cluster has not issued.
func (c *Core) adoptSlave(d *reregistration) {
	n, valid := registry.SlaveNumber(d.info.ID)
	limit := min(uint64(c.maxSlave)+registry.MaxSlaveLead, c.slaveIDs.ceiling)
	switch {
	case !valid || n > limit:
		c.refuseSlave(d.conn, offer.ReasonUnknownID, "slave "+short(string(d.info.ID))+": was never admitted to this cluster", false)
	case len(c.proposals) >= c.cfg.MaxProposals:
		c.refuseSlave(d.conn, offer.ReasonLimitReached, "too many registry writes are in flight", false)
	default:
		c.propose(&adoption{uint32(n), d}, &registry.AdoptSlave{Slave: d.info, Owner: d.owner})
	}
}

func (a *adoption) committed(c *Core, results []registry.Result) {
	if bad := results[0].Err; bad != nil {
		c.refuseSlave(a.d.conn, bad.Reason, bad.Message, false)
		return
	}
	c.maxSlave = max(c.maxSlave, a.n)
	if s := c.slaves.mut(a.n); s.state != slaveAbsent || s.busy { // another attempt came first
		c.reregister(a.d)
		return
	}
	c.note(Note{Event: "slave adopted", Slave: a.d.info.ID, Text: a.d.info.Hostname})
	(&readmission{a.n, a.d}).committed(c, results)
}
