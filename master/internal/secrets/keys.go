package secrets

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"

	"github.com/meros-project/meros/internal/core/registry"
)

// secretKeyKind is one item with an empty key: the key of a cluster that has no better place for
// it.
const secretKeyKind = "secret-key"

// MinKey is the shortest entry of Config.SecretKeys, in bytes.
const MinKey = 32

// Where a key is kept, as offer.SecretInfo reports it.
const (
	keyConfigured    = "configured"
	keyInCredentials = "credentials"
	keyInRegistry    = "registry"
)

// A secretKey is key material, from which each use derives a key of its own.
type secretKey struct {
	place    string
	material []byte
}

func (k secretKey) derive(use string) []byte { return Derive(k.material, use) }

// Derive returns the key for one use of key material.
func Derive(material []byte, use string) []byte {
	key, _ := hkdf.Key(sha256.New, material, nil, "meros secrets: "+use, 32) // fails only for a long output
	return key
}

func (k secretKey) id() string { return hex.EncodeToString(k.derive("id")[:8]) }

func (k secretKey) cipher() cipher.AEAD {
	block, _ := aes.NewCipher(k.derive("values")) // the key has a valid length
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return aead
}

// secretKeys returns the keys that this master can read with. It writes with the first.
func (s *Store) secretKeys() []secretKey {
	var seal []byte
	if s.env.Identity.BuiltIn() {
		seal = s.env.Identity.Seal()
	}
	return KeysOf(s.env.Keys, seal, s.env.Items.Current())
}

// KeysOf returns the configured keys, the CA's seal and the registry's key, as far as they exist.
func KeysOf[Key ~[]byte](configured []Key, seal []byte, table *registry.Items) (keys Keyring) {
	for _, material := range configured {
		keys = append(keys, secretKey{keyConfigured, material})
	}
	if len(seal) > 0 {
		keys = append(keys, secretKey{keyInCredentials, seal})
	}
	if it, ok := table.Get(secretKeyKind, ""); ok {
		keys = append(keys, secretKey{keyInRegistry, it.Value})
	}
	return keys
}

func (s *Store) secretKeyByID(id string) (secretKey, bool) {
	for _, k := range s.secretKeys() {
		if k.id() == id {
			return k, true
		}
	}
	return secretKey{}, false
}

// writingKey returns the key for new values. A master that has none stores one in the registry.
func (s *Store) writingKey(ctx context.Context) (secretKey, error) {
	if keys := s.secretKeys(); len(keys) > 0 {
		return keys[0], nil
	}
	key := secretKey{keyInRegistry, []byte(rand.Text() + rand.Text())}
	return key, s.env.Items.Change(ctx, registry.ItemChange{Kind: secretKeyKind, Value: key.material})
}
