package items

import (
	"encoding/json"
	"errors"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// Put returns the change that stores v, which is one of the master's own records.
func Put(kind, key string, version uint64, v any) registry.ItemChange {
	value, _ := json.Marshal(v) // fails only for a year beyond 9999
	return registry.ItemChange{Kind: kind, Key: key, Version: version, Value: value}
}

// Delete returns the change that deletes an item, unless it has changed since it was read.
func Delete(it *registry.Item) registry.ItemChange {
	return registry.ItemChange{Kind: it.Kind, Key: it.Key, Version: it.Version}
}

// Get decodes an item into v. It returns nil if the item is absent or cannot be read.
func Get(items *registry.Items, kind, key string, v any) *registry.Item {
	if it, ok := items.Get(kind, key); ok && json.Unmarshal(it.Value, v) == nil {
		return it
	}
	return nil
}

// Decoded yields the readable items of a kind.
func Decoded[T any](items *registry.Items, kind string) func(func(*registry.Item, T) bool) {
	return func(yield func(*registry.Item, T) bool) {
		for it := range items.OfKind(kind) {
			var v T
			if json.Unmarshal(it.Value, &v) == nil && !yield(it, v) {
				return
			}
		}
	}
}

// Conflicts reports whether Table.Change lost a compare-and-swap.
func Conflicts(err error) bool {
	refusal, ok := errors.AsType[*offer.Refusal](err)
	return ok && refusal.Reason == offer.ReasonConditionFailed
}
