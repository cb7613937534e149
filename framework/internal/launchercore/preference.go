package launchercore

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

func validatePreferences(t *core.Task, path string, known map[core.Constraint]*rule) error {
	if len(t.Preferences) > offer.MaxPreferences {
		return invalidField(path+".Preferences", fmt.Sprintf("of %d", len(t.Preferences)), fmt.Sprintf("must be at most %d", offer.MaxPreferences))
	}
	for i, c := range t.Preferences {
		if r := known[c]; r != nil && r.pattern != nil {
			continue // a pattern is always allowed, and is not compiled again
		}
		if err := c.ValidatePreference(); err != nil {
			return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("launcher: %s.Preferences[%d].%s", path, i, err))
		}
	}
	return nil
}

// missesAll is above every result of missedBy.
const missesAll = 1 << (offer.MaxPreferences + tierBits)

const tierBits = 8

// missedBy returns a bit for each preference that a slot does not meet, the highest for the first, and
// below those the slot's tier.
func (k *class) missedBy(s *slot) (missed int) {
	for _, r := range k.preferences {
		missed <<= 1
		if !r.passes(valueOf(r.Field, s.host, s.domain, s.attributes), 0, nil, 0) {
			missed |= 1
		}
	}
	return missed<<tierBits | int(s.tier)
}

// prefersSome reports whether a member wants some of a role's slots more than others.
func (f *roleIndex) prefersSome(m *member) bool { return f.tiered || len(m.class.preferences) > 0 }

// placeGroupPreferred places all members of a group on the slots that they prefer, or none. It can fail
// although the group fits, because one member may take the only slot that suits another.
func (c *Core) placeGroupPreferred(f *roleIndex, u *unit) bool {
	if !slices.ContainsFunc(u.members, f.prefersSome) {
		return false
	}
	for _, m := range u.members {
		if !c.place(f, m) {
			m.class.failedRun = 0
			c.undo(f, 0)
			return false
		}
	}
	return true
}

// searchPreferred is search among the slots of plain offers that best meet a member's preferences, and
// among those in the lowest tier.
func (c *Core) searchPreferred(f *roleIndex, m *member, avoid []offer.SlaveID) (*slot, *allocation) {
	k := m.class
	if !f.prefersSome(m) || c.run.anySlot {
		return c.search(f, k, avoid, missesAll)
	}
	tolerated := 0
	if k.missedRun == c.run.id {
		tolerated = k.leastMissed
	}
	for {
		s, got := c.search(f, k, avoid, tolerated)
		if s != nil || c.searcher.leastMissed == missesAll {
			return s, got
		}
		tolerated = c.searcher.leastMissed
		if !k.widens && !c.searcher.avoided && !m.unit.group { // slots only shrink, unless a group is undone
			k.missedRun, k.leastMissed = c.run.id, tolerated
		}
	}
}
