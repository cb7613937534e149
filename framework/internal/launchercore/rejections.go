package launchercore

import (
	"time"

	"github.com/meros-project/meros/offer"
)

const (
	sampleSize     = 1000
	sampleInterval = 5 * time.Second
	maxExamples    = 10
)

// offerStats holds the data behind a set's Considered.
type offerStats struct {
	offers, unused       int
	lastUnused, lastUsed time.Time
	counted              time.Time
	last, since          [numRejects]Rejected
	examples             []Unused // replaced, never modified: callers share it
}

// Considered returns what was offered to a set, or to a task without one; false if it is not known.
func (c *Core) Considered(name string) (Considered, bool) {
	s := c.sets[name]
	if m := c.tasks[offer.TaskID(name)]; s == nil && m != nil && m.task.Set == "" {
		s = m.class.set
	}
	if s == nil {
		return Considered{}, false
	}
	x := &s.considered
	out := Considered{Offers: x.offers, Unused: x.unused, LastUnused: x.lastUnused, LastUsed: x.lastUsed, Examples: x.examples}
	for r := RejectRole; r < numRejects; r++ {
		x.last[r].Reason, x.since[r].Reason = r, r
		out.Last, out.Since = append(out.Last, x.last[r]), append(out.Since, x.since[r])
	}
	return out, true
}

// recordUsed records that a task of the set was launched.
func (x *offerStats) recordUsed(now time.Time) {
	x.offers++
	x.lastUsed = now
	x.since = [numRejects]Rejected{}
}

// recordUnusable records that a class has found no slot among the offers of its role.
func (c *Core) recordUnusable(k *class, f *roleIndex) {
	x := &k.set.considered
	x.offers += len(f.all.slots)
	x.unused += len(f.all.slots)
	x.lastUnused = c.now
	if x.counted.IsZero() || !x.counted.Add(sampleInterval).After(c.now) {
		x.counted = c.now
		x.last, x.examples = c.sampleRejections(k, f)
	}
	for r := range x.since {
		x.since[r].Offers += x.last[r].Offers
		x.since[r].Declined += x.last[r].Declined
	}
}

// sampleRejections counts why the run's offers do not suit a class. The result is only for people
// to read, so a sample is enough.
func (c *Core) sampleRejections(k *class, f *roleIndex) (out [numRejects]Rejected, examples []Unused) {
	c.prepareClass(k, f)
	countChecks := func(upTo Reject, declined int) {
		for r := RejectRole; r <= upTo; r++ {
			out[r].Offers++
		}
		out[upTo].Declined += declined
	}
	stride := len(c.run.slots)/sampleSize + 1
	for i := 0; i < len(c.run.slots); i += stride {
		s, r := c.run.slots[i], RejectRole
		if s.role == k.role {
			if r = k.rejectReason(s); r == 0 {
				countChecks(RejectPorts, 0)
				continue
			}
		}
		countChecks(r, 1)
		if len(examples) < maxExamples {
			examples = append(examples, Unused{Offer: s.offers[0], Slave: s.slave, Hostname: s.host, Resources: s.all(),
				Attributes: s.attributes, Why: r, At: c.now})
		}
	}
	for range c.roles[k.role].maintenanceOffers {
		countChecks(RejectMaintenance, 1)
	}
	return out, examples
}

// rejectReason returns the first reason why the class cannot use a slot, or zero if it can.
func (k *class) rejectReason(s *slot) Reject {
	free := s.free
	if len(k.accepted) > 0 {
		accepted := k.accepts(s.all())
		if accepted.Empty() {
			return RejectRole
		}
		free = measure(accepted)
	}
	for i, r := range k.rules {
		v, n := k.fields[i].of[s.pos], 0
		if t := k.tallies[i]; t != nil {
			n = t.of(v.text)
		}
		if !r.passes(v, n, k.tallies[i], k.set.grouped()) {
			return RejectConstraint
		}
	}
	for d, r := range [dims]Reject{dimCPUs: RejectCPUs, dimMem: RejectMem, dimDisk: RejectDisk, dimGPUs: RejectGPUs, dimPorts: RejectPorts} {
		if free[d] < k.vector[d] {
			return r
		}
	}
	if k.exact {
		if _, ok := k.fit(s); !ok {
			return RejectReservation
		}
	}
	return 0
}
