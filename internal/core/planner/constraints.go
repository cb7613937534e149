package planner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/describe"
	"github.com/meros-project/meros/offer"
)

// maxConstraintsNamed is how many of a demand's constraints its entry names.
const maxConstraintsNamed = 3

// constraintsInTheWay names the constraints and spread limits of a demand that would not fit the empty
// cluster. It is empty if the demand is simply too large.
func (p *Planner) constraintsInTheWay(d *demand) string {
	names := d.constraintNames()
	if len(names) == 0 {
		return ""
	}
	if unmet, _ := p.unmetConstraint(d); unmet == "" && !p.fitsUnconstrained(d) {
		return ""
	}

	if len(names) > maxConstraintsNamed {
		names = append(names[:maxConstraintsNamed], "and more")
	}
	return strings.Join(names, "; ")
}

// fitsUnconstrained reports whether a demand would fit the empty cluster without its constraints and
// spread limits.
func (p *Planner) fitsUnconstrained(d *demand) bool {
	relaxed := *d
	relaxed.units = slices.Clone(d.units)
	for i := range relaxed.units {
		u := &relaxed.units[i]
		u.constraints, u.rules, u.spread = nil, nil, nil
	}
	_, fits := p.fitEmpty(&relaxed, nil)
	return fits
}

// constraintNames describes the distinct constraints and spread limits of the waiting units. It stops
// once it has more than maxConstraintsNamed.
func (d *demand) constraintNames() (names []string) {
	add := func(name string) {
		if len(names) <= maxConstraintsNamed && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for i := range d.units {
		u := &d.units[i]
		if u.waiting() == 0 {
			continue
		}
		for _, c := range u.constraints {
			add(fmt.Sprintf("%.60s", c))
		}
		for _, limit := range u.spread {
			if limit.most > 0 {
				add("at most " + describe.Count(limit.most, "task") + " per " + subjectName(d.spread[limit.index].subject))
			}
		}
	}
	return names
}

func subjectName(s offer.Spread) string {
	switch s.Of {
	case offer.OfHostname:
		return "hostname"
	case offer.OfRegion:
		return "region"
	case offer.OfZone:
		return "zone"
	}
	return fmt.Sprintf("%.40s", s.Attribute)
}
