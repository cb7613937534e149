package master

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/review"
	"github.com/meros-project/meros/internal/core/message"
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

// fetchSecret answers a slave that is starting a task.
func (m *Master) fetchSecret(q review.SecretRequest) (offer.Secret, error) {
	text, _, _ := strings.Cut(q.Ticket, ".")
	expires, _ := strconv.ParseInt(text, 10, 64)
	var h secretHeader
	keptApart := items.Get(m.items.Current(), secretKind, q.Name, &h) != nil && h.Key != keyInRegistry
	valid := slices.ContainsFunc(m.secretKeys(), func(k secretKey) bool {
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
	m.pki.secrets.Lock()
	defer m.pki.secrets.Unlock()
	return m.openSecret(q.Name)
}

// issueTickets gives tickets to the tasks of an accept that has passed the policy. It removes the
// tasks that name a secret or a principal which cannot be used, and answers them with TASK_ERROR.
func (m *Master) issueTickets(c *conn, asked *message.Accept) *message.Accept {
	needsTickets := func(op offer.Operation) bool {
		for i := range op.Tasks {
			if len(op.Tasks[i].Secrets) > 0 || op.Tasks[i].Principal != (offer.PrincipalRef{}) {
				return true
			}
		}
		return false
	}
	if !slices.ContainsFunc(asked.Operations, needsTickets) {
		return asked
	}
	issuer := ticketIssuer{m: m, framework: m.frameworkOf(c.peer).ID, expires: time.Now().Add(ticketLife).Unix(), keys: map[string]secretKey{}}
	out := *asked
	out.Operations = nil
	for _, op := range asked.Operations {
		op.Tasks = slices.Clone(op.Tasks)
		failures := make([]error, len(op.Tasks))
		for i := range op.Tasks {
			// The policy has allowed the name, so the answer tells nothing about others' secrets.
			err := issuer.issue(&op.Tasks[i])
			if err == nil {
				err = taskPrincipals{m}.issueTicket(c.peer.principal, issuer.framework, &op.Tasks[i])
			}
			if err != nil {
				failures[i] = offer.Refuse(offer.ReasonInvalidField, err.Error())
			}
		}
		if cmp.Or(failures...) != nil {
			op.Tasks = c.refuseTasks(&op, failures)
			if len(op.Tasks) == 0 {
				continue
			}
		}
		out.Operations = append(out.Operations, op)
	}
	return &out
}

type ticketIssuer struct {
	m         *Master
	framework offer.FrameworkID
	expires   int64
	keys      map[string]secretKey // by the secret's name
}

func (s ticketIssuer) issue(t *offer.Task) error {
	if err := offer.ValidateSecrets(t); err != nil {
		return err
	}
	t.Secrets = slices.Clone(t.Secrets)
	for i := range t.Secrets {
		ref := &t.Secrets[i]
		key, ok := s.keys[ref.Name]
		if !ok {
			var h secretHeader
			if items.Get(s.m.items.Current(), secretKind, ref.Name, &h) == nil {
				return errors.New(errNoSecret(ref.Name).Message)
			}
			if key, ok = s.m.secretKeyByID(h.KeyID); !ok {
				return errors.New(errNoKey(ref.Name).Message)
			}
			s.keys[ref.Name] = key
		}
		ref.Ticket = key.ticket(s.framework, t.ID, ref.Name, s.expires)
	}
	return nil
}
