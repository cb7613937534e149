package launchercore

import (
	"slices"

	"github.com/meros-project/meros/offer/resource"
)

// A remainder is what is left of a slot in a run. Most slots are plain, without reservations or
// volumes. Amounts and a count of used ports then describe them, so no list of resources is built
// for each task.
type remainder struct {
	free       vector // the free amounts; always current, even while left is stale
	left       resource.Resources
	plain      bool            // it has no reserved, revocable or shared resources, and no volumes
	stale      bool            // left does not yet reflect what was taken
	ports      resource.Ranges // of a plain slot, as in left
	portsTaken uint64          // how many of the lowest ports are taken
}

func remainderOf(left resource.Resources) remainder {
	r := remainder{left: left, free: measure(left), plain: true}
	for i := range left {
		e := &left[i]
		r.plain = r.plain && !e.Reserved() && isPlain(e)
		if e.Name == resource.Ports && e.Type == resource.RangesType {
			r.ports = e.Ranges
		}
	}
	return r
}

// all returns the remaining resources as a list.
func (r *remainder) all() resource.Resources {
	if !r.stale {
		return r.left
	}
	left := slices.Clone(r.left)
	for i := range left {
		e := &left[i]
		switch d := slices.Index(dimNames[:], e.Name); {
		case d == dimPorts && e.Type == resource.RangesType:
			e.Ranges = r.ports.Sub(r.ports.Take(r.portsTaken))
		case d >= 0 && d != dimPorts && e.Type == resource.ScalarType:
			e.Scalar = resource.Scalar(r.free[d])
		}
	}
	*r = remainderOf(slices.DeleteFunc(left, resource.Resource.Empty))
	return r.left
}

// without returns the remainder after a task of a class that asks for amounts only.
func (r remainder) without(k *class) remainder {
	for d := range r.free {
		r.free[d] -= k.vector[d]
	}
	r.stale = true
	r.portsTaken += uint64(k.ports)
	return r
}

// lowestPorts appends the n lowest free ports of a plain slot, which must have that many.
func (r *remainder) lowestPorts(out resource.Ranges, n int) resource.Ranges {
	skip, want := r.portsTaken, uint64(n)
	for _, x := range r.ports {
		size := x.End - x.Begin + 1
		if skip >= size {
			skip -= size
			continue
		}
		lo := x.Begin + skip
		skip = 0
		hi := min(x.End, lo+want-1)
		out = append(out, resource.Range{Begin: lo, End: hi})
		want -= hi - lo + 1
		if want == 0 {
			break
		}
	}
	return out
}
