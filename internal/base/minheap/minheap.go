// Package minheap is a binary heap with integer keys. Unlike container/heap it neither allocates
// for an entry nor calls a method to compare two.
package minheap

// An Entry is ordered by Key and then by Seq.
type Entry[T any] struct {
	Key   int64
	Seq   uint64
	Value T
}

// Before reports whether e is ordered before o.
func (e *Entry[T]) Before(o *Entry[T]) bool { return e.Key < o.Key || e.Key == o.Key && e.Seq < o.Seq }

// A Heap has its least entry at index 0. Its methods call moved, unless it is nil, with each value
// that gets a new index. It is an argument because a core's recorded state cannot hold functions.
type Heap[T any] []Entry[T]

// Push adds an entry.
func (h *Heap[T]) Push(e Entry[T], moved func(T, int)) {
	*h = append(*h, e)
	h.Replace(len(*h)-1, e, moved)
}

// Remove removes the entry at index i.
func (h *Heap[T]) Remove(i int, moved func(T, int)) {
	n := len(*h) - 1
	last := (*h)[n]
	clear((*h)[n:])
	*h = (*h)[:n]
	if i < n {
		h.Replace(i, last, moved)
	}
}

// Replace exchanges the entry at index i for e.
func (h Heap[T]) Replace(i int, e Entry[T], moved func(T, int)) {
	for i > 0 && e.Before(&h[(i-1)/2]) {
		h.put(i, h[(i-1)/2], moved)
		i = (i - 1) / 2
	}
	for child := 2*i + 1; child < len(h); child = 2*i + 1 {
		if child+1 < len(h) && h[child+1].Before(&h[child]) {
			child++
		}
		if !h[child].Before(&e) {
			break
		}
		h.put(i, h[child], moved)
		i = child
	}
	h.put(i, e, moved)
}

func (h Heap[T]) put(i int, e Entry[T], moved func(T, int)) {
	h[i] = e
	if moved != nil {
		moved(e.Value, i)
	}
}
