package mastercore

import (
	"slices"

	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// room is what quotas leave a demand's role of one scalar.
type room struct {
	name string
	allocator.Room
}

// rooms returns what quotas leave a demand of each scalar that it asks for; nil if none applies.
// The room that earlier plans need is kept for them.
func (c *Core) rooms(d *demand) []room {
	return c.roomsFor(d, d.plan != nil && d.plan.kind == planPreempt)
}

// roomsFor is rooms; a demand that preempts gives way only to others that do.
func (c *Core) roomsFor(d *demand, preempting bool) (rooms []room) {
	if c.roles.Len() == 0 {
		return nil
	}
	p := &c.planner
	for i := range d.units {
		for _, e := range d.units[i].resources {
			if slices.ContainsFunc(rooms, func(r room) bool { return r.name == e.Name }) {
				continue
			}
			r := p.alloc.Room(d.client.Role, e.Name)
			if r.Limit == allocator.Unlimited && r.Headroom == allocator.Unlimited {
				continue
			}
			earlier := true
			for _, pl := range p.plans {
				earlier = earlier && pl != d.plan
				first := earlier
				if theirs := pl.kind == planPreempt; theirs != preempting {
					first = theirs
				}
				if !first || pl == d.plan || c.endsBefore(d, pl) {
					continue
				}
				need := pl.need.Get(e.Name)
				if r.Limit != allocator.Unlimited && pl.demand.client.Role == d.client.Role {
					r.Limit = max(0, r.Limit-need)
				}
				if r.Headroom != allocator.Unlimited && (pl.kind == planMain || pl.kind == planHeadroom) {
					r.Headroom = max(r.Guaranteed, r.Headroom-need)
				}
			}
			rooms = append(rooms, room{e.Name, r})
		}
	}
	return rooms
}

// next returns the scalars that count against quotas of what a demand needs next: its whole
// gang, or its first waiting unit.
func (d *demand) next() (need resource.Quantities) {
	for i := range d.units {
		u := &d.units[i]
		n := u.waiting()
		if n == 0 {
			continue
		}
		one := scalarsOf(u.resources.Filter(func(e resource.Resource) bool { return !exact(e) && !e.Revocable }))
		if !d.gang {
			return one
		}
		need = need.Add(one.Scale(int64(n)))
	}
	return need
}

// quotaLack returns how much of need the limits, and the guarantees of other roles, leave no room for.
func quotaLack(rooms []room, need resource.Quantities) (limit, headroom resource.Quantities) {
	for _, r := range rooms {
		want := need.Get(r.name)
		if want > r.Limit {
			limit = limit.Add(resource.Quantities{{Name: r.name, Amount: want - r.Limit}})
		}
		if want > r.Headroom {
			headroom = headroom.Add(resource.Quantities{{Name: r.name, Amount: want - r.Headroom + r.Deficit}})
		}
	}
	return limit, headroom
}
