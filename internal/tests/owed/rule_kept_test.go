package owed

import (
	"slices"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

// keptRule is the memory of checkKept. known is false after a quota has changed.
type keptRule struct {
	known bool
	// short and consumed are as they were after the change: older tasks may be in a new quota's way.
	short    scopes
	consumed [maxRoles]vec
	// preemptedShort is the most that was short before the preemptions that are still in progress.
	preemptedShort scopes
}

// notePreemptedShortfalls must see each preemption before its victims end.
func (r *run) notePreemptedShortfalls() {
	b := r.booksOf(anyTask)
	r.preemptedShort.raiseTo(r.shortfalls(&b))
}

// checkKept fails if a role has grown beyond its limit, or less is free for unlent guarantees than
// when the quotas were set.
func (r *run) checkKept(queue []mastercore.QueuedDemand) {
	if !slices.ContainsFunc(queue, func(q mastercore.QueuedDemand) bool { return q.State == offer.DemandPreempting }) {
		r.preemptedShort = scopes{}
	}

	b := r.booksOf(anyTask)
	if !r.known {
		if r.lastQuota == 0 {
			b = r.emptyBooks()
		} else if r.now < r.lastQuota+lookEvery { // grants may be on their way
			return
		}
		r.known = true
		r.short = r.shortfalls(&b)
		if r.lastQuota > 0 && r.short.raiseTo(r.preemptedShort) { // some victims have ended, and their room is spoken for
			r.tally[excuseShortfall]++
		}
		r.consumed = b.consumed
		b = r.booksOf(anyTask)
	}

	short := r.shortfalls(&b)
	for role, name := range r.names {
		for k := range kinds {
			limit := r.quotas[role].limit[k]
			switch {
			case limit > 0 && b.consumed[role][k] > max(limit, r.consumed[role][k]):
				r.fail("kept", "role %s has %d %s, above its limit", name, b.consumed[role][k], kindNames[k])
			case short[role][k] <= r.short[role][k]:
			case role == root:
				r.fail("kept", "%d %s too few are free for the unlent guarantees", short[role][k], kindNames[k])
			default:
				r.fail("kept", "the limit of role %s leaves %d %s too few for the unlent guarantees below it", name, short[role][k], kindNames[k])
			}
		}
	}
}
