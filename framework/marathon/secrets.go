package marathon

import (
	"context"
	"time"

	"github.com/meros-project/meros/framework/marathon/internal/marathoncore"
	"github.com/meros-project/meros/offer"
)

const (
	listSecretsEvery = 2 * time.Second
	listSecretsLimit = 5 * time.Second
)

// watchSecrets tells the core when stored secrets were set, while this instance leads and an app
// uses one.
func (m *Marathon) watchSecrets(ctx context.Context) {
	tick := time.NewTicker(listSecretsEvery)
	defer tick.Stop()
	failing := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		r, uses := m.leading(), false
		if r == nil {
			continue
		}
		r.view(func(c *marathoncore.Core) { uses = c.UsesStoredSecrets() })
		master, connected := r.session.Master()
		if !uses || !connected {
			continue
		}
		var list struct{ Secrets []offer.SecretInfo }
		limited, cancel := context.WithTimeout(ctx, listSecretsLimit)
		err := m.relay.Get(limited, master.Address, "/secrets", &list)
		cancel()
		if err == nil {
			r.step(marathoncore.SecretsListed{Secrets: list.Secrets})
		} else if !failing && ctx.Err() == nil {
			m.log.Warn("failed to list the stored secrets; their changes go unnoticed meanwhile", "err", err)
		}
		failing = err != nil
	}
}
