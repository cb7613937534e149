package ordered

import "slices"

// A node other than the root has from minItems to maxItems items.
const (
	minItems = 31
	maxItems = 2*minItems + 1
)

// A btree is a B-tree whose copies share nodes until they write to them. No two nodes share an
// array, and every vacated slot is cleared, so a value that was replaced or deleted can be collected.
type btree[K, V any, O order[K, V]] struct {
	order O
	root  *node[K, V] // nil before the first item
	len   int
	owner *owner
}

// An order finds the index at which a key is, or belongs.
type order[K, V any] interface {
	search(items []item[K, V], key K) (i int, found bool)
}

// An owner marks the nodes that a tree may change in place. Only its address matters.
type owner byte

type item[K, V any] struct {
	value V // first, since an empty last field is padded
	key   K
}

type node[K, V any] struct {
	items    []item[K, V]
	children []*node[K, V] // nil in a leaf; otherwise one more than items
	owner    *owner
}

func (t *btree[K, V, O]) copy() *btree[K, V, O] {
	out := *t
	t.owner, out.owner = new(owner), new(owner)
	return &out
}

// writable replaces a node by a copy if another tree may have it too.
func (t *btree[K, V, O]) writable(at **node[K, V]) *node[K, V] {
	if n := *at; n.owner != t.owner {
		items := append(make([]item[K, V], 0, len(n.items)+1), n.items...)
		*at = &node[K, V]{items: items, children: slices.Clone(n.children), owner: t.owner}
	}
	return *at
}

// child returns nil for a leaf.
func (n *node[K, V]) child(i int) *node[K, V] {
	if n.children == nil {
		return nil
	}
	return n.children[i]
}

func (t *btree[K, V, O]) get(key K) (it item[K, V], found bool) {
	for n := t.root; n != nil; {
		i, found := t.order.search(n.items, key)
		if found {
			return n.items[i], true
		}
		n = n.child(i)
	}
	return it, false
}

// A target says how an operation finds its item. All but byKey compare nothing.
type target uint8

const (
	byKey target = iota
	first
	last
)

// edge returns the first or the last item.
func (t *btree[K, V, O]) edge(which target) (it item[K, V], found bool) {
	if t.len == 0 {
		return it, false
	}
	var none K
	for n := t.root; ; {
		i, found := t.locate(n, which, none)
		if found {
			return n.items[i], true
		}
		n = n.children[i]
	}
}

// locate returns the index of an item in a node, or else that of the child which may have it.
func (t *btree[K, V, O]) locate(n *node[K, V], which target, key K) (i int, found bool) {
	leaf := n.children == nil
	switch {
	case which == byKey:
		return t.order.search(n.items, key)
	case which == first:
		return 0, leaf
	case leaf:
		return len(n.items) - 1, true
	}
	return len(n.items), false
}

// set stores an item by its key, or as the last one.
func (t *btree[K, V, O]) set(where target, it item[K, V]) (old item[K, V], replaced bool) {
	if t.root == nil {
		t.root = &node[K, V]{owner: t.owner}
	}
	old, replaced = t.setBelow(t.writable(&t.root), where, it)
	if !replaced {
		t.len++
	}
	if len(t.root.items) > maxItems {
		t.root = &node[K, V]{children: []*node[K, V]{t.root}, owner: t.owner}
		t.root.split(0)
	}
	return old, replaced
}

// setBelow may leave n with one item too many.
func (t *btree[K, V, O]) setBelow(n *node[K, V], where target, it item[K, V]) (old item[K, V], replaced bool) {
	i := len(n.items)
	if where == byKey {
		i, replaced = t.order.search(n.items, it.key)
	}
	switch {
	case replaced:
		old, n.items[i] = n.items[i], it
	case n.children == nil:
		n.items = slices.Insert(n.items, i, it)
	default:
		child := t.writable(&n.children[i])
		old, replaced = t.setBelow(child, where, it)
		if len(child.items) > maxItems {
			n.split(i)
		}
	}
	return old, replaced
}

// split halves a writable child. The upper half keeps the large array, which ascending keys fill again.
func (n *node[K, V]) split(i int) {
	upper := n.children[i]
	half := len(upper.items) / 2
	lower := &node[K, V]{items: slices.Clone(upper.items[:half]), owner: n.owner}
	n.items = slices.Insert(n.items, i, upper.items[half])
	n.children = slices.Insert(n.children, i, lower)
	upper.items = slices.Delete(upper.items, 0, half+1)
	if upper.children != nil {
		lower.children = slices.Clone(upper.children[:half+1])
		upper.children = slices.Delete(upper.children, 0, half+1)
	}
}

func (t *btree[K, V, O]) remove(which target, key K) (old item[K, V], found bool) {
	if t.len == 0 {
		return old, false
	}
	root := t.writable(&t.root)
	old, found = t.removeBelow(root, which, key)
	if found {
		t.len--
	}
	if len(root.items) == 0 && root.children != nil {
		t.root = root.children[0]
	}
	return old, found
}

// removeBelow may leave n with one item too few.
func (t *btree[K, V, O]) removeBelow(n *node[K, V], which target, key K) (old item[K, V], found bool) {
	i, found := t.locate(n, which, key)
	if n.children == nil {
		if found {
			old = cut(&n.items, i)
		}
		return old, found
	}
	child := t.writable(&n.children[i])
	if found { // its predecessor takes its place
		old = n.items[i]
		n.items[i], _ = t.removeBelow(child, last, key)
	} else {
		old, found = t.removeBelow(child, which, key)
	}
	if len(child.items) < minItems {
		t.rebalance(n, min(i, len(n.items)-1))
	}
	return old, found
}

// rebalance merges the children on both sides of item i, or moves an item to the smaller one.
func (t *btree[K, V, O]) rebalance(n *node[K, V], i int) {
	lower, upper := t.writable(&n.children[i]), t.writable(&n.children[i+1])
	switch {
	case len(lower.items)+len(upper.items) < maxItems:
		lower.items = append(append(lower.items, cut(&n.items, i)), upper.items...)
		lower.children = append(lower.children, upper.children...)
		cut(&n.children, i+1)
	case len(lower.items) < len(upper.items):
		lower.items = append(lower.items, n.items[i])
		n.items[i] = cut(&upper.items, 0)
		if upper.children != nil {
			lower.children = append(lower.children, cut(&upper.children, 0))
		}
	default:
		upper.items = slices.Insert(upper.items, 0, n.items[i])
		n.items[i] = cut(&lower.items, len(lower.items)-1)
		if lower.children != nil {
			upper.children = slices.Insert(upper.children, 0, cut(&lower.children, len(lower.children)-1))
		}
	}
}

// cut removes an element and returns it.
func cut[T any](s *[]T, i int) T {
	out := (*s)[i]
	*s = slices.Delete(*s, i, i+1)
	return out
}

// ascend visits a subtree from a key on, or all of it if from is nil. It reports whether to go on.
func (t *btree[K, V, O]) ascend(n *node[K, V], from *K, visit func(K, V) bool) bool {
	if n == nil {
		return true
	}
	i, found := 0, false
	if from != nil {
		i, found = t.order.search(n.items, *from)
	}
	more := found || t.ascend(n.child(i), from, visit)
	for ; more && i < len(n.items); i++ {
		more = visit(n.items[i].key, n.items[i].value)
		if more && n.children != nil {
			more = t.ascend(n.children[i+1], nil, visit)
		}
	}
	return more
}

// descend is ascend in reverse.
func (t *btree[K, V, O]) descend(n *node[K, V], from *K, visit func(K, V) bool) bool {
	if n == nil {
		return true
	}
	i, found := len(n.items), false
	if from != nil {
		i, found = t.order.search(n.items, *from)
	}
	more := true
	if !found {
		more = t.descend(n.child(i), from, visit)
		i--
	}
	for ; more && i >= 0; i-- {
		more = visit(n.items[i].key, n.items[i].value)
		if more && n.children != nil {
			more = t.descend(n.children[i], nil, visit)
		}
	}
	return more
}
