package owed

import (
	"reflect"
	"slices"
)

// shrink returns a smaller world for which fails is still true.
func shrink(w *world, fails func(*world) bool) *world {
	for progress := true; progress; {
		progress = false
		for i := 0; ; i++ {
			smaller := w.clone()
			edits := smaller.simplifications()
			if i >= len(edits) {
				break
			}

			edits[i]()
			if smaller.playable() && fails(smaller) {
				w = smaller
				progress = true
				i--
			}
		}
	}
	return w
}

// simplifications returns edits, each of which makes the world smaller. Only one may be applied.
func (w *world) simplifications() []func() {
	edits := slices.Concat(removals(&w.work), removals(&w.roles), removals(&w.slaves), removals(&w.failovers))
	fields := w.fields()[1:] // without the seed
	for i := range w.slaves {
		fields = append(fields, w.slaves[i].fields()...)
	}
	for i := range w.roles {
		fields = append(fields, w.roles[i].fields()...)
	}
	for i := range w.work {
		fields = append(fields, w.work[i].fields()...)
	}

	for _, f := range fields {
		switch p := f.ptr.(type) {
		case *vec:
			for k := range p {
				if p[k] > 0 {
					edits = append(edits, func() { p[k] = 0 })
				}
				if p[k] > 1 && k != mem {
					edits = append(edits, func() { p[k]-- })
				}
			}
		case *int:
			if f.key == "count" {
				edits = append(edits, func() { *p /= 2 }, func() { *p-- })
			} else if *p != 0 {
				edits = append(edits, func() { *p = 0 })
			}
		default:
			if f.text() != "" {
				edits = append(edits, reflect.ValueOf(p).Elem().SetZero)
			}
		}
	}
	return edits
}

func removals[T any](list *[]T) (edits []func()) {
	for i := range *list {
		edits = append(edits, func() { *list = slices.Delete(*list, i, i+1) })
	}
	return edits
}

// playable reports whether the world is one that the generator could have meant.
func (w *world) playable() bool {
	badSlave := func(s slave) bool {
		return s.size[cpus] <= s.reserved || s.size[mem] == 0 || s.owner == "" && s.reserved > 0
	}
	badRole := func(r role) bool {
		for k, limit := range r.limit {
			if limit > 0 && r.guarantee[k] > limit {
				return true
			}
		}
		return r.name == ""
	}
	badWork := func(k work) bool {
		needsRacks := k.together && (!k.gang || slices.ContainsFunc(w.slaves, func(s slave) bool { return s.rack == "" }))
		return k.role == "" || k.count < 1 || k.size[cpus] == 0 || k.size[mem] == 0 || needsRacks || k.gang && k.patient
	}
	return len(w.slaves) > 0 && !slices.ContainsFunc(w.slaves, badSlave) && !slices.ContainsFunc(w.roles, badRole) &&
		!slices.ContainsFunc(w.work, badWork)
}
