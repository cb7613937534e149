package secrets

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

const (
	secretKind = "secret" // items by name, each a storedSecret

	// A principal that may not write every secret has room for maxSecretBytesEach. Each secret
	// counts secretOverhead more than its value.
	maxSecretBytesEach = 2 << 20
	secretOverhead     = 1 << 10
)

// Env is what a Store needs of its master.
type Env struct {
	Keys     []offer.Secret // configured ones
	Identity *ca.Identity   // may be nil
	Items    items.Table
	Leads    func() bool
}

// A Store is one master's access to the secrets. It is safe for concurrent use.
type Store struct {
	env Env
	mu  sync.Mutex // so that writers neither compete for a new key nor overrun a limit
}

// New returns a Store.
func New(env Env) *Store { return &Store{env: env} }

// A storedSecret is a stored format.
type storedSecret struct {
	secretHeader
	// Sealed is the value in AES-256-GCM, with the name as additional data. It must stay the last
	// field, because Store.headers stops there.
	Sealed []byte `json:"sealed"`
}

type secretHeader struct {
	Bytes   int       `json:"bytes"`
	Updated time.Time `json:"updated"`
	By      string    `json:"by,omitempty"`
	Key     string    `json:"key"` // where it is kept
	KeyID   string    `json:"key_id"`
}

func (h secretHeader) info(name string) offer.SecretInfo {
	return offer.SecretInfo{Name: name, Bytes: h.Bytes, Updated: h.Updated, By: h.By, Key: h.Key}
}

// headers yields each secret's name and header. It skips the values, which may be 64 MB of JSON:
// Marathon lists the secrets every few seconds.
func (s *Store) headers() iter.Seq2[string, secretHeader] {
	return func(yield func(string, secretHeader) bool) {
		for it := range s.env.Items.Current().OfKind(secretKind) {
			text := it.Value
			if header, _, found := bytes.Cut(text, []byte(`,"sealed":`)); found { // JSON strings escape their quotes
				text = slices.Concat(header, []byte("}"))
			}
			var h secretHeader
			if json.Unmarshal(text, &h) == nil && !yield(it.Key, h) {
				return
			}
		}
	}
}

// Set implements Master.SetSecret.
func (s *Store) Set(ctx context.Context, name string, value offer.Secret) (offer.SecretInfo, error) {
	fail := func(err error) (offer.SecretInfo, error) {
		return offer.SecretInfo{}, fmt.Errorf("master: set a secret: %w", err)
	}
	if err := offer.ValidateSecretName(name); err != nil {
		return fail(offer.Refuse(offer.ReasonInvalidField, err.Error()))
	}
	if len(value) == 0 || len(value) > offer.MaxSecret {
		return fail(offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("secret %q: has %d bytes (allowed: 1 to %d)", name, len(value), offer.MaxSecret)))
	}
	caller, _ := access.PrincipalFrom(ctx)
	limited := !access.Can(ctx, access.WriteSecret, access.Object{}) // before the lock, which starting tasks need
	s.mu.Lock()
	defer s.mu.Unlock()
	if limited {
		used := len(value) + secretOverhead
		for other, h := range s.headers() {
			if h.By == caller.Name && other != name {
				used += h.Bytes + secretOverhead
			}
		}
		if used > maxSecretBytesEach {
			return fail(offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf(
				"secret %q: the secrets of %s would take %d bytes (allowed: %d, counting %d more for each); delete some",
				name, caller, used, maxSecretBytesEach, secretOverhead)))
		}
	}
	key, err := s.writingKey(ctx)
	if err != nil {
		return fail(err)
	}
	stored := storedSecret{secretHeader{Bytes: len(value), Updated: time.Now().UTC().Truncate(time.Millisecond), By: caller.Name, Key: key.place, KeyID: key.id()},
		key.cipher().Seal(nil, nil, value, []byte(name))}
	if err := s.env.Items.Change(ctx, items.Put(secretKind, name, registry.AnyVersion, stored)); err != nil {
		return fail(err)
	}
	return stored.info(name), nil
}

// List implements Master.Secrets.
func (s *Store) List() []offer.SecretInfo {
	known := map[string]bool{}
	for _, k := range s.secretKeys() {
		known[k.id()] = true
	}
	list := []offer.SecretInfo{}
	for name, h := range s.headers() {
		info := h.info(name)
		info.Unreadable = !known[h.KeyID]
		list = append(list, info)
	}
	return list
}

// Delete implements Master.DeleteSecret.
func (s *Store) Delete(ctx context.Context, name string) error {
	var err error = errNoSecret(name)
	if _, ok := s.env.Items.Current().Get(secretKind, name); ok || !s.env.Leads() {
		err = s.env.Items.Change(ctx, registry.ItemChange{Kind: secretKind, Key: name, Version: registry.AnyVersion})
	}
	if err != nil {
		return fmt.Errorf("master: delete a secret: %w", err)
	}
	return nil
}

func errNoSecret(name string) *offer.Refusal {
	return offer.Refuse(offer.ReasonUnknownID, fmt.Sprintf("secret %.200q: does not exist", name))
}

// openSecret decrypts a stored secret.
func (s *Store) openSecret(name string) (offer.Secret, error) {
	var stored storedSecret
	if items.Get(s.env.Items.Current(), secretKind, name, &stored) == nil {
		return nil, errNoSecret(name)
	}
	key, ok := s.secretKeyByID(stored.KeyID)
	if !ok {
		return nil, errNoKey(name)
	}
	value, err := key.cipher().Open(nil, nil, stored.Sealed, []byte(name))
	if err != nil {
		return nil, offer.Refuse(offer.ReasonUnsupported, fmt.Sprintf("secret %q: is damaged; set it again", name))
	}
	return value, nil
}

func errNoKey(name string) *offer.Refusal {
	return offer.Refuse(offer.ReasonUnsupported, fmt.Sprintf(
		"secret %q: the leading master does not have the key that it was encrypted with; restore the key, or set the secret again", name))
}
