package slavecore

// ordered is a map that iterates in the order of insertion. All operations are O(1).
type ordered[K comparable, V any] struct {
	nodes       map[K]*node[K, V]
	first, last *node[K, V]
}

type node[K comparable, V any] struct {
	value      V
	prev, next *node[K, V]
	removed    bool
}

func (o *ordered[K, V]) len() int { return len(o.nodes) }

func (o *ordered[K, V]) get(k K) (v V) {
	if n := o.nodes[k]; n != nil {
		return n.value
	}
	return v
}

// put inserts at the end; k must be new.
func (o *ordered[K, V]) put(k K, v V) {
	if o.nodes == nil {
		o.nodes = map[K]*node[K, V]{}
	}
	n := &node[K, V]{value: v, prev: o.last}
	if o.last != nil {
		o.last.next = n
	} else {
		o.first = n
	}
	o.last = n
	o.nodes[k] = n
}

func (o *ordered[K, V]) remove(k K) {
	n := o.nodes[k]
	if n == nil {
		return
	}
	delete(o.nodes, k)
	n.removed = true
	if n.prev != nil {
		n.prev.next = n.next
	} else {
		o.first = n.next
	}
	if n.next != nil {
		n.next.prev = n.prev
	} else {
		o.last = n.prev
	}
}

// all iterates in insertion order. Any entry may be removed meanwhile, and is then skipped.
func (o *ordered[K, V]) all(yield func(V) bool) {
	for n := o.first; n != nil; n = n.next {
		if !n.removed && !yield(n.value) {
			return
		}
	}
}
