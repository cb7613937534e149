package sim

import (
	"slices"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// These methods of history check what reaches a framework.

// subscribed sees a framework's welcome.
func (h *history) subscribed(f *framework) {
	if o := h.owners[f.fid]; o != nil && o != f && !o.standsBy(f) { // S4
		h.w.violate("S4", "%s gets the id %s, which was given to %s", f.id, f.fid, o.id)
	}
	if f.orphan {
		h.w.states.reach(StateDoubleFailover)
		f.orphan = false
	}
	h.owners[f.fid] = f
}

// offered sees offers that a program gets.
func (h *history) offered(f *framework, offers []offer.Offer) {
	f.fed = h.w.ns
	roles := f.user.describe().Roles
	for i := range offers {
		o := &offers[i]
		if !slices.Contains(roles, o.Role) && o.Role != passing { // R9; a role that was just put off may be on its way
			h.w.violate("R9", "%s with roles %v is offered %s in role %s", f.id, roles, o.ID, o.Role)
		}
		for j := range o.Resources {
			if rs := o.Resources[j].Reservations; len(rs) > 0 { // R7
				if role := rs[len(rs)-1].Role; role != o.Role && !resource.IsDescendant(o.Role, role) {
					h.w.violate("R7", "offer %s in role %s has resources that are reserved for %s", o.ID, o.Role, role)
				}
			}
		}
	}
}

// hearsay sees an answer that comes from a master and not from a slave: it does not bury what lives (T8).
func (h *history) hearsay(f *framework, st offer.Status) {
	switch st.State {
	case offer.Dropped, offer.Gone, offer.Finished, offer.Failed, offer.Killed:
	default:
		return
	}
	if !st.UUID.IsZero() || st.Reason == offer.ReasonLeaseExpired {
		return
	}
	switch r := h.find(f.fid, st.TaskID); {
	case r == nil:
	case r.running:
		h.w.violate("T8", "%s is told that %s is %s (%s), and it runs on %s", f.id, r.key, st.State, st.Reason, r.slave.id)
	case st.State == offer.Dropped && st.Reason == offer.ReasonReconciliation && r.starts > 0 && !r.transient: // only what was never started is
		h.w.violate("T9", "%s is told that %s was dropped (%s), and it was started", f.id, r.key, st.Reason)
	}
}

// delivered sees each status that a program has taken over: those of one task come in the order of
// the slave's log, without gaps (T3).
func (h *history) delivered(f *framework, st offer.Status) {
	if st.UUID.IsZero() {
		return
	}
	r := h.holder(f.fid, st.TaskID, st.UUID)
	if r == nil {
		r = h.of(string(f.fid) + "/" + string(st.TaskID))
	}
	h.repeatDelivered(r, st)
	i := r.index(st.UUID)
	switch {
	case i < 0, r.buried: // an answer that the slave does not keep on disk, such as Dropped; or what a leader may have kept to itself
		return
	case i > r.delivered:
		h.w.violate("T3", "%s: update %d was delivered before update %d", r.key, i, r.delivered)
	case i == r.delivered:
		r.delivered++
	default:
		h.w.states.reach(StateAckLost)
	}
}

// repeatDelivered checks T3 for the updates that repeat TASK_RUNNING. Their executor keeps them, so
// only the last ones can be lost, and only together with the executor.
func (h *history) repeatDelivered(r *record, st offer.Status) {
	switch i := slices.Index(r.repeats, st.UUID); {
	case r.buried:
	case i > r.repeatsDelivered:
		h.w.violate("T3", "%s: repeat %d was delivered before repeat %d", r.key, i, r.repeatsDelivered)
	case i == r.repeatsDelivered:
		r.repeatsDelivered++
	case st.State == offer.Finished && r.repeatsDelivered < len(r.repeats):
		h.w.violate("T3", "%s has finished, and its repeat %d was never delivered", r.key, r.repeatsDelivered)
	}
}
