package master

import (
	"cmp"
	"context"
	"slices"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// SetSecret creates or replaces a stored secret of 1 to offer.MaxSecret bytes. Running tasks keep
// the value that they started with. Call it on the leader. A refusal is an *offer.Refusal.
func (m *Master) SetSecret(ctx context.Context, name string, value offer.Secret) (offer.SecretInfo, error) {
	return m.secrets.Set(ctx, name, value)
}

// Secrets lists the stored secrets by name. No call returns a value. A follower's list may lag.
func (m *Master) Secrets() []offer.SecretInfo {
	return m.secrets.List()
}

// DeleteSecret deletes a stored secret. Running tasks keep its value. Call it on the leader.
func (m *Master) DeleteSecret(ctx context.Context, name string) error {
	return m.secrets.Delete(ctx, name)
}

func (m *Master) secretSource() masterhttp.SecretSource {
	return masterhttp.SecretSource{Set: m.SetSecret, List: m.Secrets, Delete: m.DeleteSecret, Fetch: m.secrets.Fetch}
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
	framework := m.frameworkOf(c.peer).ID
	issuer := m.secrets.NewIssuer(framework)
	out := *asked
	out.Operations = nil
	for _, op := range asked.Operations {
		op.Tasks = slices.Clone(op.Tasks)
		failures := make([]error, len(op.Tasks))
		for i := range op.Tasks {
			// The policy has allowed the name, so the answer tells nothing about others' secrets.
			err := issuer.Issue(&op.Tasks[i])
			if err == nil {
				err = taskPrincipals{m}.issueTicket(c.peer.principal, framework, &op.Tasks[i])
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
