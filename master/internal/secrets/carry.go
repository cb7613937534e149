package secrets

import (
	"crypto/rand"
	"slices"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
)

// A Keyring has the keys of one master. It writes with the first.
type Keyring []secretKey

// Carry returns the changes that make the saved secrets readable with the present keys. It encrypts
// anew those whose key is not among them, and for a copy every one.
func Carry(saved *registry.Items, former, present Keyring, isCopy bool, warn func(format string, args ...any)) []registry.ItemChange {
	var changes []registry.ItemChange
	var lost, moved int
	for it, stored := range items.Decoded[storedSecret](saved, secretKind) {
		hasKey := func(k secretKey) bool { return k.id() == stored.KeyID }
		if !isCopy && slices.ContainsFunc(present, hasKey) {
			continue
		}
		i := slices.IndexFunc(former, hasKey)
		if i < 0 {
			lost++
			continue
		}
		value, err := former[i].cipher().Open(nil, nil, stored.Sealed, []byte(it.Key))
		if err != nil {
			lost++
			continue
		}
		if len(present) == 0 {
			present = []secretKey{{keyInRegistry, []byte(rand.Text() + rand.Text())}}
			changes = append(changes, registry.ItemChange{Kind: secretKeyKind, Value: present[0].material})
		}
		key := present[0]
		if stored.Key == keyConfigured && key.place != keyConfigured {
			moved++
		}
		stored.Key, stored.KeyID = key.place, key.id()
		stored.Sealed = key.cipher().Seal(nil, nil, value, []byte(it.Key))
		changes = append(changes, items.Put(secretKind, it.Key, registry.AnyVersion, stored))
	}
	if lost > 0 {
		warn("%d stored secrets could not be read when the backup was made either; set them again", lost)
	}
	if moved > 0 {
		warn("%d stored secrets had a key from --secret-key-file, and now have a key in the %s", moved, present[0].place)
	}
	return changes
}
