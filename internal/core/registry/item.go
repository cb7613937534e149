package registry

import (
	"fmt"
	"iter"
	"strings"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
)

// Limits of the item table. They are part of the meaning of the log. They apply to each kind, so
// that one kind cannot crowd out another.
const (
	MaxItemBytes     = 112 << 10 // of one value
	MaxItemKey       = 255       // bytes of a key
	MaxItemsOfKind   = 1 << 18
	MaxItemKindBytes = 64 << 20 // keys and values of one kind
	MaxItemKinds     = 64
	MaxItemChanges   = 256 // in one ChangeItems
)

// AnyVersion makes an ItemChange unconditional.
const AnyVersion = ^uint64(0)

// An Item is a replicated value that the master's core does not interpret, such as the access
// policy or a token's hash. It is immutable once read.
type Item struct {
	Kind, Key string
	Version   uint64 // above zero; grows with every write, even across a deletion
	Value     []byte
}

// RecordKind implements Record.
func (*Item) RecordKind() RecordKind { return RecordItem }

// An ItemChange writes or deletes one item if the item has the given version.
type ItemChange struct {
	Kind, Key string
	Version   uint64 // zero: the item must not exist; AnyVersion: no condition
	Value     []byte // empty deletes the item
}

// ChangeItems applies all of its changes or none. A version that does not match is refused with
// offer.ReasonConditionFailed.
type ChangeItems struct{ Changes []ItemChange }

// OpKind implements Op.
func (*ChangeItems) OpKind() OpKind { return OpChangeItems }

// Items is the item table at one moment. It never changes, and any goroutine may read it. Two
// views share one *Items for as long as no item changes. A nil *Items is empty.
type Items struct {
	byName ordered.Map[string, *Item]
	usage  ordered.Map[string, itemUsage] // by kind
}

type itemUsage struct{ count, bytes int }

// itemName orders items by kind and then key. A kind contains no NUL.
func itemName(kind, key string) string { return kind + "\x00" + key }

// Get returns one item.
func (t *Items) Get(kind, key string) (*Item, bool) {
	if t == nil {
		return nil, false
	}
	return t.byName.Get(itemName(kind, key))
}

// OfKind returns the items of one kind in the order of their keys.
func (t *Items) OfKind(kind string) iter.Seq[*Item] {
	return func(yield func(*Item) bool) {
		if t != nil {
			t.byName.Ascend(itemName(kind, ""), func(_ string, it *Item) bool { return it.Kind == kind && yield(it) })
		}
	}
}

// Count returns the number of items of one kind.
func (t *Items) Count(kind string) int {
	if t == nil {
		return 0
	}
	use, _ := t.usage.Get(kind)
	return use.count
}

// Len returns the number of items of all kinds.
func (t *Items) Len() int {
	if t == nil {
		return 0
	}
	return t.byName.Len()
}

// Items returns the item table.
func (v *View) Items() *Items { return v.items }

// Items returns the item table, more cheaply than View.
func (s *State) Items() *Items { return s.items }

// clone returns a copy-on-write copy. Only the goroutine that applies the log may call it.
func (t *Items) clone() *Items {
	if t == nil {
		return &Items{byName: ordered.NewMap[string, *Item](), usage: ordered.NewMap[string, itemUsage]()}
	}
	return &Items{byName: ordered.Copy(t.byName), usage: ordered.Copy(t.usage)}
}

// put stores an item, or deletes it if its value is empty.
func (t *Items) put(it *Item) {
	name := itemName(it.Kind, it.Key)
	use, _ := t.usage.Get(it.Kind)
	if old, ok := t.byName.Delete(name); ok {
		use.count--
		use.bytes -= len(old.Key) + len(old.Value)
	}
	if len(it.Value) > 0 {
		t.byName.Set(name, it)
		use.count++
		use.bytes += len(it.Key) + len(it.Value)
	}
	if use.count == 0 {
		t.usage.Delete(it.Kind)
	} else {
		t.usage.Set(it.Kind, use)
	}
}

func validateItem(kind, key string, value []byte) *offer.Refusal {
	const letters = "abcdefghijklmnopqrstuvwxyz-"
	switch {
	case kind == "" || len(kind) > 32 || strings.Trim(kind, letters) != "":
		return invalid("item kind", kind, "must be 1 to 32 lowercase letters and dashes")
	case len(key) > MaxItemKey:
		return invalid("item key", key, fmt.Sprintf("must have at most %d bytes", MaxItemKey))
	case len(value) > MaxItemBytes:
		return refuse(offer.ReasonTooLarge, "%s %q: has %d bytes (allowed: at most %d)", kind, key, len(value), MaxItemBytes)
	}
	return nil
}

func (s *State) changeItems(op *ChangeItems) *offer.Refusal {
	if len(op.Changes) > MaxItemChanges {
		return refuse(offer.ReasonTooLarge, "items: %d changes (allowed: at most %d)", len(op.Changes), MaxItemChanges)
	}
	next := s.items.clone()
	for _, c := range op.Changes {
		if bad := validateItem(c.Kind, c.Key, c.Value); bad != nil {
			return bad
		}
		var version uint64
		if old, ok := next.Get(c.Kind, c.Key); ok {
			version = old.Version
		}
		if c.Version != AnyVersion && c.Version != version {
			return refuse(offer.ReasonConditionFailed, "%s %q: was changed meanwhile (version %d, expected %d)", c.Kind, c.Key, version, c.Version)
		}
		next.put(&Item{Kind: c.Kind, Key: c.Key, Version: s.header.Commands + 1, Value: c.Value})
		use, _ := next.usage.Get(c.Kind)
		if use.count > MaxItemsOfKind || use.bytes > MaxItemKindBytes || next.usage.Len() > MaxItemKinds {
			return refuse(offer.ReasonLimitReached, "%s %q: the table is full (allowed: %d kinds, each of %d items and %d bytes)",
				c.Kind, c.Key, MaxItemKinds, MaxItemsOfKind, MaxItemKindBytes)
		}
	}
	s.items = next
	return nil
}

func (v *View) exportItems(yield func(Record) bool) bool {
	more := true
	if v.items != nil {
		v.items.byName.Scan(func(_ string, it *Item) bool { more = yield(it); return more })
	}
	return more
}

func (im *importer) addItem(it *Item) error {
	if bad := validateItem(it.Kind, it.Key, it.Value); bad != nil {
		return bad
	}
	if it.Version == 0 || it.Version > im.s.header.Commands {
		return fmt.Errorf("%s %q: has version %d, but %d commands were applied", it.Kind, it.Key, it.Version, im.s.header.Commands)
	}
	if im.s.items == nil {
		im.s.items = im.s.items.clone()
	}
	im.s.items.put(it)
	return nil
}
