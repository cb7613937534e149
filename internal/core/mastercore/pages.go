package mastercore

import "iter"

// pageSize keeps both a page of small items and the directory cheap to copy.
const pageSize = 128

// pages is a copy-on-write array: a snapshot shares every page that has not changed since. Items
// keep their indexes, and untouched pages take no memory. The zero value is empty.
type pages[T any] struct {
	dir     []*page[[pageSize]T]
	version uint64 // pages of an older version belong to a snapshot too and are copied before they change
}

type page[Items any] struct {
	version uint64
	items   Items
}

// mut returns the item at i for writing, growing the array as needed. The pointer is good until the next snapshot.
func (p *pages[T]) mut(i uint32) *T {
	n := int(i / pageSize)
	for n >= len(p.dir) {
		p.dir = append(p.dir, nil)
	}
	pg := p.dir[n]
	if pg == nil {
		pg = &page[[pageSize]T]{version: p.version}
		p.dir[n] = pg
	} else if pg.version != p.version {
		next := *pg
		next.version = p.version
		pg = &next
		p.dir[n] = pg
	}
	return &pg.items[i%pageSize]
}

// get returns the item at i for reading, or nil if its page does not exist. A later mut may copy
// the page, so do not keep the pointer across one.
func (p *pages[T]) get(i uint32) *T {
	n := int(i / pageSize)
	if n >= len(p.dir) || p.dir[n] == nil {
		return nil
	}
	return &p.dir[n].items[i%pageSize]
}

// snapshot returns the array as it is, to be read by any goroutine.
func (p *pages[T]) snapshot() pages[T] {
	p.version++
	return pages[T]{dir: append([]*page[[pageSize]T](nil), p.dir...)}
}

// since returns the indexes of all items on pages that an older snapshot of the same array does not have.
func (p *pages[T]) since(old *pages[T]) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for n, pg := range p.dir {
			if pg == nil || n < len(old.dir) && old.dir[n] == pg {
				continue
			}
			for i := range pageSize {
				if !yield(uint32(n*pageSize + i)) {
					return
				}
			}
		}
	}
}
