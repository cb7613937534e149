package launchercore

import (
	"slices"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
)

const (
	// maxLines bounds a role's lines. Demands for further sets of resources share the last one.
	maxLines = 16
	// keptDivisor sets the part of the window that each line keeps: 8 demands by default, so that
	// an infeasible one does not hide the others.
	keptDivisor = 512
)

// A window is the demands that the master is sent. Roles share it equally. The demands in the
// backlog use plain offers until there is room.
type window struct {
	size     int
	declared int
	backlog  int
}

// A line is the listed demands of one role that ask for the same resources, in any amounts. The
// launcher does not know which resources a guarantee names, so every line has a part in the window.
type line struct {
	resources string
	declared  ordered.Tree[*demand]
	backlog   ordered.Tree[*demand]
}

// kept is how many declared demands a line keeps against the other lines of its role.
func (w *window) kept() int { return max(1, w.size/keptDivisor) }

// lineFor returns the line that a demand belongs in.
func (c *Core) lineFor(d *demand) *line {
	names := c.buf[:0]
	var previous *class
	for _, m := range d.head.members {
		if m.class == previous {
			continue
		}
		previous = m.class
		for i := range m.class.want {
			names = append(append(names, m.class.want[i].Name...), ';')
		}
	}
	c.buf = names

	r := d.role
	if i := slices.IndexFunc(r.lines, func(l *line) bool { return l.resources == string(names) }); i >= 0 {
		return r.lines[i]
	}
	if i := slices.IndexFunc(r.lines, func(l *line) bool { return l.declared.Len()+l.backlog.Len() == 0 }); i >= 0 {
		r.lines[i].resources = string(names)
		return r.lines[i]
	}
	if len(r.lines) < maxLines {
		r.lines = append(r.lines, &line{string(names), ordered.NewTree((*demand).before), ordered.NewTree((*demand).before)})
	}
	return r.lines[len(r.lines)-1]
}

// list declares a demand. In a full window it displaces another, or else joins the backlog.
func (c *Core) list(d *demand) {
	all := &c.demands
	l := c.lineFor(d)
	if all.declared < all.size {
		all.admit(d, l)
		return
	}

	loser := c.displacedBy(d, l)
	if loser == nil {
		all.postpone(d, l)
		return
	}
	losersLine := loser.line
	all.unlist(loser)
	all.postpone(loser, losersLine)
	loser.status = nil
	loser.updatePlain()
	all.admit(d, l)
}

// displacedBy returns the demand that must leave a full window for d, which belongs in l, or nil.
func (c *Core) displacedBy(d *demand, l *line) *demand {
	kept := c.demands.kept()
	largest := slices.MaxFunc(c.order, func(a, b *role) int { return a.declared - b.declared })
	if largest.declared >= d.role.declared+2 {
		if last := largest.lastDeclared(kept); last != nil {
			return last
		}
		last := largest.lastDeclared(0)
		leadsPlans := last != nil && last.line.declared.Len() > 1 && last.line.ledBy(last)
		if last != nil && (!leadsPlans || l.declared.Len() == 0) { // a line's first gives way only to another's first
			return last
		}
	}

	last := d.role.lastDeclared(kept)
	if last != nil && (d.before(last) || l.declared.Len() < kept) {
		return last
	}
	if last := l.lastDeclared(); last != nil && d.before(last) {
		return last
	}
	if !l.ledBy(d) {
		return nil
	}

	// The line's part is taken by less urgent demands that have plans, and perhaps the role's part too.
	if last != nil {
		return last
	}
	return c.lastOfAnyRole(kept)
}

// lastOfAnyRole returns a demand that may be displaced, of the role that has most in the window, or nil.
func (c *Core) lastOfAnyRole(kept int) (last *demand) {
	for _, r := range c.order {
		if last != nil && r.declared <= last.role.declared {
			continue
		}
		if d := r.lastDeclared(kept); d != nil {
			last = d
		}
	}
	return last
}

// ledBy reports whether no declared demand of the line is more urgent than d.
func (l *line) ledBy(d *demand) bool {
	first, found := l.declared.Min()
	return !found || !first.before(d)
}

// lastDeclared returns the least urgent demand that may be displaced from the lines that have
// more than kept, or nil.
func (r *role) lastDeclared(kept int) (last *demand) {
	for _, l := range r.lines {
		if l.declared.Len() <= kept {
			continue
		}
		d := l.lastDeclared()
		if d == nil || kept > 0 && l.ledBy(d) {
			continue
		}
		if last == nil || last.before(d) {
			last = d
		}
	}
	return last
}

// lastDeclared returns the least urgent demand without a plan or a grant, or nil.
func (l *line) lastDeclared() *demand {
	d, found := l.declared.Max()
	if !found {
		return nil
	}
	if !d.is(offer.DemandPlanned) && !d.is(offer.DemandPreempting) && !d.is(offer.DemandGranted) {
		return d
	}

	// The tree cannot be read backwards.
	l.declared.Delete(d)
	defer l.declared.Set(d)
	return l.lastDeclared()
}

// fillWindow moves demands from the backlog into the room that others have left.
func (c *Core) fillWindow() {
	all := &c.demands
	for all.backlog > 0 && all.declared < all.size {
		d := c.nextInBacklog()
		l := d.line
		all.unlist(d)
		all.admit(d, l)
		all.touch(d)
	}
}

// nextInBacklog prefers lines that lack their part, then roles that have least, then urgency.
func (c *Core) nextInBacklog() (next *demand) {
	lacksPart := func(d *demand) bool { return d.line.declared.Len() < c.demands.kept() }
	precedes := func(a, b *demand) bool {
		switch {
		case (a.role.declared == 0) != (b.role.declared == 0):
			return a.role.declared == 0
		case lacksPart(a) != lacksPart(b):
			return lacksPart(a)
		case a.role.declared != b.role.declared:
			return a.role.declared < b.role.declared
		}
		return a.before(b)
	}

	for _, r := range c.order {
		for _, l := range r.lines {
			if d, found := l.backlog.Min(); found && (next == nil || precedes(d, next)) {
				next = d
			}
		}
	}
	return next
}

func (w *window) admit(d *demand, l *line) {
	d.line = l
	d.declared = true
	l.declared.Set(d)
	d.role.declared++
	w.declared++
}

func (w *window) postpone(d *demand, l *line) {
	d.line = l
	l.backlog.Set(d)
	w.backlog++
}

// unlist withdraws a demand, or takes it out of the backlog.
func (all *demands) unlist(d *demand) {
	switch {
	case d.declared:
		d.line.declared.Delete(d)
		d.role.declared--
		all.declared--
		all.withdraw = append(all.withdraw, d.id)
	case d.listed():
		d.line.backlog.Delete(d)
		all.backlog--
	}
	d.line = nil
	d.declared = false
}

// eachDeclared visits the demands in the window.
func (c *Core) eachDeclared(visit func(*demand)) {
	for _, r := range c.order {
		for _, l := range r.lines {
			l.declared.Scan(func(d *demand) bool {
				visit(d)
				return true
			})
		}
	}
}
