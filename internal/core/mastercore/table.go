package mastercore

import (
	"iter"
	"slices"
)

// tablePage is small because records have hundreds of bytes, and a write may copy a page.
const tablePage = 16

// A table holds slaves or frameworks by the numbers in their IDs. It is copy-on-write, like pages.
// Numbers are never reused, so it keeps only the pages that are in use.
type table[T any] struct {
	dir     []tableEntry[T] // ascending
	version uint64          // see pages
	blank   *T              // stands for every record that has no page
}

type tableEntry[T any] struct {
	key  uint32 // a record's number divided by tablePage
	page *page[[tablePage]T]
}

func newTable[T any]() table[T] { return table[T]{blank: new(T)} }

// search returns where the page with a key is in dir, or would be.
func (t *table[T]) search(key uint32) (i int, found bool) {
	if int(key) < len(t.dir) && t.dir[key].key == key { // no earlier page has been freed
		return int(key), true
	}
	for end := len(t.dir); i < end; {
		if middle := (i + end) / 2; t.dir[middle].key < key {
			i = middle + 1
		} else {
			end = middle
		}
	}
	return i, i < len(t.dir) && t.dir[i].key == key
}

// get returns a record for reading, which is blank for an unused number. A later mut may copy the
// page, so do not keep the pointer across one.
func (t *table[T]) get(n uint32) *T {
	if i, found := t.search(n / tablePage); found {
		return &t.dir[i].page.items[n%tablePage]
	}
	return t.blank
}

// mut returns a record for writing. The pointer is good until the next snapshot or freeUnused.
func (t *table[T]) mut(n uint32) *T {
	i, found := t.search(n / tablePage)
	if !found {
		t.dir = slices.Insert(t.dir, i, tableEntry[T]{n / tablePage, &page[[tablePage]T]{version: t.version}})
	}
	e := &t.dir[i]
	if e.page.version != t.version {
		e.page = new(*e.page)
		e.page.version = t.version
	}
	return &e.page.items[n%tablePage]
}

// size bounds the results of position.
func (t *table[T]) size() int { return (len(t.dir) + 1) * tablePage }

// position maps a number to an index for scratch arrays. Numbers without a page share index 0.
func (t *table[T]) position(n uint32) int {
	if i, found := t.search(n / tablePage); found {
		return (i+1)*tablePage + int(n%tablePage)
	}
	return 0
}

// all yields the records for reading, oldest first. Some are blank. The loop may call mut.
func (t *table[T]) all() iter.Seq2[uint32, *T] { return t.from(0) }

// from is all, beginning at a number.
func (t *table[T]) from(first uint32) iter.Seq2[uint32, *T] {
	return func(yield func(uint32, *T) bool) {
		for i, _ := t.search(first / tablePage); i < len(t.dir); i++ {
			key := t.dir[i].key
			for n := max(key*tablePage, first, 1); n/tablePage == key; n++ {
				if !yield(n, &t.dir[i].page.items[n%tablePage]) {
					return
				}
				for t.dir[i].key != key { // the loop has inserted an earlier page
					i++
				}
			}
		}
	}
}

// backward is all, newest first. The loop must not call mut.
func (t *table[T]) backward() iter.Seq2[uint32, *T] {
	return func(yield func(uint32, *T) bool) {
		for _, e := range slices.Backward(t.dir) {
			for i := tablePage - 1; i >= 0; i-- {
				if !yield(e.key*tablePage+uint32(i), &e.page.items[i]) {
					return
				}
			}
		}
	}
}

// snapshot returns the table as it is, to be read by any goroutine.
func (t *table[T]) snapshot() table[T] {
	t.version++
	return table[T]{dir: slices.Clone(t.dir), blank: t.blank}
}

// since returns the numbers of the records that may differ from an older snapshot.
func (t *table[T]) since(old *table[T]) (numbers []uint32) {
	add := func(key uint32) {
		for i := range uint32(tablePage) {
			numbers = append(numbers, key*tablePage+i)
		}
	}
	for _, e := range old.dir {
		if _, found := t.search(e.key); !found {
			add(e.key)
		}
	}
	for _, e := range t.dir {
		if i, found := old.search(e.key); !found || old.dir[i] != e {
			add(e.key)
		}
	}
	return numbers
}

// freeUnused drops the pages that have only unused records.
func (t *table[T]) freeUnused(unused func(*T) bool) {
	t.dir = slices.DeleteFunc(t.dir, func(e tableEntry[T]) bool {
		for i := range e.page.items {
			if !unused(&e.page.items[i]) {
				return false
			}
		}
		return true
	})
}
