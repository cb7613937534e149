package launchercore

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/offer"
)

// regroup replaces the numbers of groups of a set, which need not have a task yet.
func (c *Core) regroup(ev Regrouped) {
	groups := map[string]int{}
	for _, field := range slices.Sorted(maps.Keys(ev.Groups)) {
		r, err := compileConstraint(core.Constraint{Field: field, Op: core.GroupBy, Value: strconv.Itoa(ev.Groups[field])})
		if err != nil {
			c.refuse(offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("launcher: groups[%s]: %v", fielderr.Quote(field), err)))
			return
		}
		groups[r.Field] = r.number
	}

	if len(groups) == 0 {
		delete(c.regrouped, ev.Set)
	} else {
		c.regrouped[ev.Set] = groups
	}

	if s := c.sets[ev.Set]; s != nil {
		s.expect(groups)
		s.changed()
		for _, r := range c.order {
			r.changed()
		}
	}
}

// expect gives the tallies of GROUP_BY their numbers of groups.
func (s *set) expect(groups map[string]int) {
	for _, t := range s.tallies {
		t.expected = 0
	}
	for _, field := range slices.Sorted(maps.Keys(groups)) {
		s.tallyFor(field, core.GroupBy).expected = groups[field]
	}
}

// share divides n tasks among the groups of a GROUP_BY with a number. Rest of them get one more.
func (r *rule) share(t *tally, n int) (each, rest int) {
	groups := r.number
	if t.expected > 0 {
		groups = min(groups, t.expected)
	}
	return n / groups, n % groups
}
