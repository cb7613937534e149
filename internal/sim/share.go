package sim

import (
	"fmt"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
)

// share has the members of some groups share what they may use: all of them, or one alone with what its executor has.
func (w *World) share(members []offer.Task) {
	if w.strength(FaultShare) == 0 || !w.dice(FaultShare).chance(0.6) {
		return
	}
	one := w.dice(FaultShare).chance(0.3)
	for i := range members {
		members[i].ShareCgroups = !one || i == 0
	}
}

// pooled sees a slave start a task: members of a group, and nobody else, are told whom they belong with; all of one group the same, and no other
// group that; and who shares is who was launched to (S6).
func (h *history) pooled(s *slave, e slavecore.Start) {
	if e.Task == nil {
		return
	}
	r := h.find(e.Framework.ID, e.Task.ID)
	if r == nil || !r.launched || r.slave != s || r.container != e.Container {
		return
	}
	switch {
	case e.Task.ShareCgroups != r.shares:
		h.w.violate("S6", "%s starts %s with shared cgroups %v, and has written %v", s.id, r.key, e.Task.ShareCgroups, r.shares)
	case (e.Group == "") != (r.group == 0):
		h.w.violate("S6", "%s starts %s, of group %d, as one of %q", s.id, r.key, r.group, e.Group)
	}
	if r.group == 0 {
		return
	}
	if r.shares {
		h.w.states.reach(StateShared)
	}
	group, pool := fmt.Sprintf("%s: group %s %d", s.sid, r.framework, r.group), fmt.Sprintf("%s: pool %s", s.sid, e.Group)
	for _, is := range [][2]string{{group, pool}, {pool, group}} {
		if before := h.pools[is[0]]; before != "" && before != is[1] {
			h.w.violate("S6", "%s starts %s: %s is that of %s, and was that of %s", s.id, r.key, is[0], is[1], before)
		}
		h.pools[is[0]] = is[1]
	}
}
