package planner

import (
	"cmp"
	"slices"
)

const blockSize = 1024

// A table has a value for some slaves. Their numbers are never reused, so a departed slave must cost
// next to nothing: a whole block of them leaves one nil pointer, which no walk reads.
type table[T any] struct {
	blocks []*[blockSize]*T
	rows   []row[T] // ascending
}

type row[T any] struct {
	number uint32
	value  *T
}

// find returns a slave's value, or nil.
func (t *table[T]) find(n uint32) *T {
	if b := int(n / blockSize); b < len(t.blocks) && t.blocks[b] != nil {
		return t.blocks[b][n%blockSize]
	}
	return nil
}

// at returns a slave's value, or a blank one that is not kept.
func (t *table[T]) at(n uint32) *T {
	if value := t.find(n); value != nil {
		return value
	}
	return new(T)
}

// search returns the index of the first row whose number is at least n.
func (t *table[T]) search(n uint32) int {
	i, _ := slices.BinarySearchFunc(t.rows, n, func(r row[T], n uint32) int { return cmp.Compare(r.number, n) })
	return i
}

// ensure returns a slave's value, and adds a blank one if there is none.
func (t *table[T]) ensure(n uint32) *T {
	if value := t.find(n); value != nil {
		return value
	}
	b := int(n / blockSize)
	for len(t.blocks) <= b {
		t.blocks = append(t.blocks, nil)
	}
	if t.blocks[b] == nil {
		t.blocks[b] = new([blockSize]*T)
	}
	value := new(T)
	t.blocks[b][n%blockSize] = value
	t.rows = slices.Insert(t.rows, t.search(n), row[T]{n, value})
	return value
}

// remove drops a slave that the table has.
func (t *table[T]) remove(n uint32) {
	i, b := t.search(n), n/blockSize
	t.rows = slices.Delete(t.rows, i, i+1)
	t.blocks[b][n%blockSize] = nil
	if first := t.search(b * blockSize); first == len(t.rows) || t.rows[first].number/blockSize != b {
		t.blocks[b] = nil
	}
}
