package mastercore

import "iter"

// pages is for many small items, and large for items of hundreds of bytes. The sizes keep both a
// page and the directory cheap to copy.
type (
	pages[T any] = paged[T, [128]T]
	large[T any] = paged[T, [16]T]
)

// paged is a copy-on-write array: a snapshot shares every page that has not changed since. Items
// keep their indexes, and untouched pages take no memory. The zero value is empty.
type paged[T any, Items interface{ [16]T | [128]T }] struct {
	dir     []*page[Items]
	version uint64 // pages of an older version belong to a snapshot too and are copied before they change
}

type page[Items any] struct {
	version uint64
	items   Items
}

// mut returns the item at i for writing, growing the array as needed. The pointer is good until the next snapshot.
func (p *paged[T, Items]) mut(i uint32) *T {
	var items Items
	n := int(i / uint32(len(items)))
	for n >= len(p.dir) {
		p.dir = append(p.dir, nil)
	}
	pg := p.dir[n]
	if pg == nil {
		pg = &page[Items]{version: p.version}
		p.dir[n] = pg
	} else if pg.version != p.version {
		next := *pg
		next.version = p.version
		pg = &next
		p.dir[n] = pg
	}
	return &pg.items[i%uint32(len(items))]
}

// get returns the item at i for reading, or nil if its page does not exist. A later mut may copy
// the page, so do not keep the pointer across one.
func (p *paged[T, Items]) get(i uint32) *T {
	var items Items
	n := int(i / uint32(len(items)))
	if n >= len(p.dir) || p.dir[n] == nil {
		return nil
	}
	return &p.dir[n].items[i%uint32(len(items))]
}

// snapshot returns the array as it is, to be read by any goroutine.
func (p *paged[T, Items]) snapshot() paged[T, Items] {
	p.version++
	return paged[T, Items]{dir: append([]*page[Items](nil), p.dir...)}
}

// since returns the indexes of all items on pages that an older snapshot of the same array does not have.
func (p *paged[T, Items]) since(old *paged[T, Items]) iter.Seq[uint32] {
	var items Items
	return func(yield func(uint32) bool) {
		for n, pg := range p.dir {
			if pg == nil || n < len(old.dir) && old.dir[n] == pg {
				continue
			}
			for i := range len(items) {
				if !yield(uint32(n*len(items) + i)) {
					return
				}
			}
		}
	}
}
