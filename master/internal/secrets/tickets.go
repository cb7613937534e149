package secrets

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/review"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
)

// A ticket shows that a master has let one task have one secret. Only that task's slave receives
// it, so a slave cannot fetch the secrets of tasks elsewhere. Any master can verify it, also after
// a failover. It is "EXPIRY.MAC", with the expiry in Unix seconds.
const ticketLife = time.Hour

func (k secretKey) ticket(framework offer.FrameworkID, task offer.TaskID, name string, expires int64) string {
	mac := hmac.New(sha256.New, k.derive("tickets"))
	fmt.Fprintf(mac, "%q %q %q %d", framework, task, name, expires)
	return fmt.Sprintf("%d.%x", expires, mac.Sum(nil))
}

// Fetch answers a slave that is starting a task.
func (s *Store) Fetch(q review.SecretRequest) (offer.Secret, error) {
	text, _, _ := strings.Cut(q.Ticket, ".")
	expires, _ := strconv.ParseInt(text, 10, 64)
	var h secretHeader
	keptApart := items.Get(s.env.Items.Current(), secretKind, q.Name, &h) != nil && h.Key != keyInRegistry
	valid := slices.ContainsFunc(s.secretKeys(), func(k secretKey) bool {
		if k.place == keyInRegistry && keptApart { // whoever has a snapshot could sign with it
			return false
		}
		return hmac.Equal([]byte(k.ticket(q.Framework, q.Task, q.Name, expires)), []byte(q.Ticket))
	})
	switch {
	case !valid:
		return nil, offer.Refuse(offer.ReasonForbidden, fmt.Sprintf("secret %.200q: the task was not launched with it, or under another key", q.Name))
	case time.Now().Unix() > expires:
		return nil, offer.Refuse(offer.ReasonForbidden, fmt.Sprintf("secret %q: the task did not start within %v of its launch", q.Name, ticketLife))
	}
	// Wait for a set in flight, so that a task launched after SecretInfo.Updated has the new value.
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.openSecret(q.Name)
}

// NewIssuer returns the Issuer for one accept of a framework.
func (s *Store) NewIssuer(framework offer.FrameworkID) Issuer {
	return Issuer{store: s, framework: framework, expires: time.Now().Add(ticketLife).Unix(), keys: map[string]secretKey{}}
}

// An Issuer makes tickets.
type Issuer struct {
	store     *Store
	framework offer.FrameworkID
	expires   int64
	keys      map[string]secretKey // by the secret's name
}

// Issue gives a task a ticket for each of its secrets.
func (s Issuer) Issue(t *offer.Task) error {
	if err := offercheck.ValidateSecrets(t); err != nil {
		return err
	}
	t.Secrets = slices.Clone(t.Secrets)
	for i := range t.Secrets {
		ref := &t.Secrets[i]
		key, ok := s.keys[ref.Name]
		if !ok {
			var h secretHeader
			if items.Get(s.store.env.Items.Current(), secretKind, ref.Name, &h) == nil {
				return errors.New(errNoSecret(ref.Name).Message)
			}
			if key, ok = s.store.secretKeyByID(h.KeyID); !ok {
				return errors.New(errNoKey(ref.Name).Message)
			}
			s.keys[ref.Name] = key
		}
		ref.Ticket = key.ticket(s.framework, t.ID, ref.Name, s.expires)
	}
	return nil
}
