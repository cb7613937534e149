package launchercore

import "github.com/meros-project/meros/offer/resource"

// The dimensions of a vector.
const (
	dimCPUs = iota
	dimMem
	dimDisk
	dimGPUs
	dimPorts
	dims
)

var dimNames = [dims]string{resource.CPUs, resource.Mem, resource.Disk, resource.GPUs, resource.Ports}

// A vector has the amounts by which slots are searched: scalars in thousandths, and a number of
// ports.
type vector [dims]int64

func (v *vector) covers(want *vector) bool {
	return v[0] >= want[0] && v[1] >= want[1] && v[2] >= want[2] && v[3] >= want[3] && v[4] >= want[4]
}

func (v *vector) raise(o *vector) {
	for d := range v {
		v[d] = max(v[d], o[d])
	}
}

// isPlain reports whether a task that requests only names and amounts can use the resource.
func isPlain(r *resource.Resource) bool { return r.Volume == nil && !r.Revocable && !r.Shared }

// measure sums the plain resources.
func measure(rs resource.Resources) (v vector) {
	for i := range rs {
		r := &rs[i]
		if !isPlain(r) {
			continue
		}
		switch {
		case r.Type == resource.RangesType && r.Name == resource.Ports:
			v[dimPorts] += int64(min(r.Ranges.Count(), 1<<40))
		case r.Type != resource.ScalarType:
		case r.Name == resource.CPUs:
			v[dimCPUs] += int64(r.Scalar)
		case r.Name == resource.Mem:
			v[dimMem] += int64(r.Scalar)
		case r.Name == resource.Disk:
			v[dimDisk] += int64(r.Scalar)
		case r.Name == resource.GPUs:
			v[dimGPUs] += int64(r.Scalar)
		}
	}
	return v
}

const fanOut = 16

// A tree finds slots that are large enough. Level 0 has the slots' vectors, and each higher level
// the maximum of fanOut vectors below.
type tree struct {
	slots  []*slot
	levels [][]vector
	cursor int // where the next search begins
}

// build makes the levels once all slots are there.
func (t *tree) build() {
	own := make([]vector, len(t.slots))
	for i, s := range t.slots {
		own[i] = s.free
	}
	t.levels = [][]vector{own}
	for below := own; len(below) > 1; {
		above := make([]vector, (len(below)+fanOut-1)/fanOut)
		for i := range below {
			above[i/fanOut].raise(&below[i])
		}
		t.levels = append(t.levels, above)
		below = above
	}
}

// update follows a change of the slot at pos.
func (t *tree) update(pos int, now vector) {
	old := t.levels[0][pos]
	t.levels[0][pos] = now
	for l := 1; l < len(t.levels); l++ {
		group := pos / fanOut
		below, known := t.levels[l-1], t.levels[l][group]
		most := known
		for d := range most {
			if now[d] >= old[d] || old[d] < known[d] {
				most[d] = max(known[d], now[d])
				continue
			}
			most[d] = now[d] // it had the most, and others may have as much
			for i := group * fanOut; i < min(group*fanOut+fanOut, len(below)) && most[d] < known[d]; i++ {
				most[d] = max(most[d], below[i][d])
			}
		}
		if most == known {
			return
		}
		t.levels[l][group] = most
		pos, old, now = group, known, most
	}
}

// next returns the first position from pos on, below end, that covers want; -1 if there is none.
func (t *tree) next(pos, end int, want *vector) int {
	for pos < end {
		skip := 0
		for l, span := 1, fanOut; l < len(t.levels); l, span = l+1, span*fanOut {
			if t.levels[l][pos/span].covers(want) {
				break
			}
			skip = span
		}
		if skip > 0 {
			pos = (pos/skip + 1) * skip
			continue
		}
		for stop := min((pos/fanOut+1)*fanOut, end); pos < stop; pos++ {
			if t.levels[0][pos].covers(want) {
				return pos
			}
		}
	}
	return -1
}

// most returns the maximum of each dimension.
func (t *tree) most() vector {
	if len(t.slots) == 0 {
		return vector{}
	}
	return t.levels[len(t.levels)-1][0]
}

// largest returns a slot with the maximum of one dimension.
func (t *tree) largest(d int) *slot {
	pos := 0
	for l := len(t.levels) - 2; l >= 0; l-- {
		below := t.levels[l]
		best := pos * fanOut
		for i := best + 1; i < min(pos*fanOut+fanOut, len(below)); i++ {
			if below[i][d] > below[best][d] {
				best = i
			}
		}
		pos = best
	}
	return t.slots[pos]
}
