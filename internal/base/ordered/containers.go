package ordered

import "cmp"

// natural is the order of the operator <.
type natural[K cmp.Ordered, V any] struct{}

func (natural[K, V]) search(items []item[K, V], key K) (int, bool) {
	low, high := 0, len(items)
	for low < high {
		if middle := (low + high) >> 1; items[middle].key < key {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low, low < len(items) && items[low].key == key
}

// lessFunc is the order of a Tree.
type lessFunc[T any] func(a, b T) bool

func (less lessFunc[T]) search(items []item[T, struct{}], key T) (int, bool) {
	low, high := 0, len(items)
	for low < high {
		if middle := (low + high) >> 1; less(items[middle].key, key) {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low, low < len(items) && !less(key, items[low].key)
}

func keyOf[K, V any](it item[K, V], found bool) (K, bool)     { return it.key, found }
func valueOf[K, V any](it item[K, V], found bool) (V, bool)   { return it.value, found }
func pairOf[K, V any](it item[K, V], found bool) (K, V, bool) { return it.key, it.value, found }

// A btree is a Map.

func (t *btree[K, V, O]) Len() int               { return t.len }
func (t *btree[K, V, O]) Clear()                 { t.root, t.len = nil, 0 }
func (t *btree[K, V, O]) Get(key K) (V, bool)    { return valueOf(t.get(key)) }
func (t *btree[K, V, O]) Delete(key K) (V, bool) { return valueOf(t.remove(byKey, key)) }
func (t *btree[K, V, O]) Min() (K, V, bool)      { return pairOf(t.edge(first)) }
func (t *btree[K, V, O]) Max() (K, V, bool)      { return pairOf(t.edge(last)) }
func (t *btree[K, V, O]) PopMin() (K, V, bool)   { return pairOf(t.remove(first, *new(K))) }
func (t *btree[K, V, O]) PopMax() (K, V, bool)   { return pairOf(t.remove(last, *new(K))) }

func (t *btree[K, V, O]) Set(key K, value V) (V, bool) {
	return valueOf(t.set(byKey, item[K, V]{value, key}))
}

func (t *btree[K, V, O]) Scan(visit func(K, V) bool)            { t.ascend(t.root, nil, visit) }
func (t *btree[K, V, O]) Reverse(visit func(K, V) bool)         { t.descend(t.root, nil, visit) }
func (t *btree[K, V, O]) Ascend(from K, visit func(K, V) bool)  { t.ascend(t.root, &from, visit) }
func (t *btree[K, V, O]) Descend(from K, visit func(K, V) bool) { t.descend(t.root, &from, visit) }

func (t *btree[K, V, O]) Keys() []K {
	keys := make([]K, 0, t.len)
	for key := range t.Scan {
		keys = append(keys, key)
	}
	return keys
}

func (t *btree[K, V, O]) Values() []V {
	values := make([]V, 0, t.len)
	for _, value := range t.Scan {
		values = append(values, value)
	}
	return values
}

type set[K cmp.Ordered] struct {
	keys btree[K, struct{}, natural[K, struct{}]]
}

func (s *set[K]) Len() int          { return s.keys.len }
func (s *set[K]) Insert(key K)      { s.keys.Set(key, struct{}{}) }
func (s *set[K]) Delete(key K)      { s.keys.Delete(key) }
func (s *set[K]) Clear()            { s.keys.Clear() }
func (s *set[K]) PopMin() (K, bool) { return keyOf(s.keys.remove(first, *new(K))) }
func (s *set[K]) Keys() []K         { return s.keys.Keys() }

func (s *set[K]) Contains(key K) bool {
	_, found := s.keys.get(key)
	return found
}

func (s *set[K]) Scan(visit func(K) bool) {
	s.keys.Scan(func(key K, _ struct{}) bool { return visit(key) })
}

type tree[T any] struct {
	keys btree[T, struct{}, lessFunc[T]]
}

func (t *tree[T]) Len() int               { return t.keys.len }
func (t *tree[T]) Get(key T) (T, bool)    { return keyOf(t.keys.get(key)) }
func (t *tree[T]) Set(key T) (T, bool)    { return keyOf(t.keys.set(byKey, item[T, struct{}]{key: key})) }
func (t *tree[T]) Delete(key T) (T, bool) { return keyOf(t.keys.remove(byKey, key)) }
func (t *tree[T]) Min() (T, bool)         { return keyOf(t.keys.edge(first)) }
func (t *tree[T]) Max() (T, bool)         { return keyOf(t.keys.edge(last)) }
func (t *tree[T]) PopMin() (T, bool)      { return keyOf(t.keys.remove(first, *new(T))) }

func (t *tree[T]) Load(key T) (T, bool) {
	if highest, found := t.Max(); found && t.keys.order(highest, key) {
		return keyOf(t.keys.set(last, item[T, struct{}]{key: key}))
	}
	return t.Set(key)
}

func (t *tree[T]) Scan(visit func(T) bool) {
	t.keys.Scan(func(key T, _ struct{}) bool { return visit(key) })
}

func (t *tree[T]) Ascend(from T, visit func(T) bool) {
	t.keys.Ascend(from, func(key T, _ struct{}) bool { return visit(key) })
}
