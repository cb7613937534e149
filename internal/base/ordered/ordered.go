// Package ordered has sorted maps and sets, which cores use wherever the order of iteration matters.
// They are B-trees without locks. The zero values are nil: use the constructors.
//
// The tree is our own because tidwall/btree keeps replaced values alive after a split, and
// google/btree holds a function and a lock, which a checkpoint of a core cannot.
//
// They are interfaces for the sake of compile time. Go compiles every method of a generic type's
// instance again in each package that reaches the instance, even through private fields. Behind an
// interface, a tree is compiled only where it is created or copied. For the same reason, an
// exported function that does either must not be inlined.
package ordered

import "cmp"

// A Map is sorted by its keys. An iteration stops when visit returns false, and visit must not
// change the map.
type Map[K cmp.Ordered, V any] interface {
	Len() int
	Get(key K) (value V, found bool)
	Set(key K, value V) (old V, replaced bool)
	Delete(key K) (old V, found bool)
	Clear()
	Min() (key K, value V, found bool)
	PopMin() (key K, value V, found bool)
	Max() (key K, value V, found bool)
	PopMax() (key K, value V, found bool)
	Keys() []K
	Values() []V
	Scan(visit func(K, V) bool)
	Reverse(visit func(K, V) bool)
	Ascend(from K, visit func(K, V) bool)
	Descend(from K, visit func(K, V) bool)
}

// NewMap returns an empty map.
func NewMap[K cmp.Ordered, V any]() Map[K, V] { return new(btree[K, V, natural[K, V]]) }

// Copy returns a copy-on-write copy in constant time. It counts as a write to m.
func Copy[K cmp.Ordered, V any](m Map[K, V]) Map[K, V] {
	return m.(*btree[K, V, natural[K, V]]).copy()
}

// A Set is a Map without values.
type Set[K cmp.Ordered] interface {
	Len() int
	Contains(key K) bool
	Insert(key K)
	Delete(key K)
	Clear()
	PopMin() (key K, found bool)
	Keys() []K
	Scan(visit func(K) bool)
}

// NewSet returns an empty set.
func NewSet[K cmp.Ordered]() Set[K] { return new(set[K]) }

// A Tree is a set that a function sorts. An item's rank must not change while it is in the tree.
type Tree[T any] interface {
	Len() int
	Get(item T) (stored T, found bool)
	Set(item T) (old T, replaced bool)
	// Load is Set, but faster for items that arrive in order.
	Load(item T) (old T, replaced bool)
	Delete(item T) (old T, found bool)
	Min() (item T, found bool)
	PopMin() (item T, found bool)
	Max() (item T, found bool)
	Scan(visit func(T) bool)
	Ascend(from T, visit func(T) bool)
}

// NewTree returns an empty tree.
func NewTree[T any](less func(a, b T) bool) Tree[T] {
	return &tree[T]{keys: btree[T, struct{}, lessFunc[T]]{order: less}}
}
