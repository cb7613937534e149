package master

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/poolcore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/master/internal/secrets"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

const (
	// poolPrincipal, followed by a pool's name, is the principal of its slaves.
	poolPrincipal = "pool."
	// poolCertLifetime keeps a removed machine on the list of revoked certificates for a day. A running
	// one renews, and so outlasts an outage of the masters of half that time.
	poolCertLifetime = 24 * time.Hour
)

// poolJoin returns how a new machine finds the masters.
func (m *Master) poolJoin(ctx context.Context) poolcore.Join {
	join := poolcore.Join{Masters: []string{m.advertise}}
	if m.pki.identity.BuiltIn() {
		state, _ := m.pki.identity.State()
		return poolcore.Join{Masters: ca.Union(join.Masters, state.Masters), Pin: state.Issuer()}
	}
	members, _ := m.Members(ctx) // the leader alone will do
	for _, member := range members {
		if !slices.Contains(join.Masters, member.Address) && member.Address != "" {
			join.Masters = append(join.Masters, member.Address)
		}
	}
	return join
}

// poolToken derives a machine's token from its key and the masters' seal, so that any leader can repeat
// a request, and the registry holds no secret.
func (m *Master) poolToken(key string, g *ca.Grant) ca.Token {
	return g.TokenFrom(secrets.Derive(m.pki.identity.Seal(), "pool machine "+key))
}

func (m *Master) poolJoinToken(e poolcore.Create) string {
	if e.Pin == "" || !m.pki.identity.BuiltIn() {
		return ""
	}
	token := m.poolToken(e.Request.Key, new(ca.Grant))
	token.Pin, token.Masters = e.Pin, e.Request.Masters
	return token.String()
}

func (m *Master) poolTokenChanges(tokens []poolcore.Token) (changes []registry.ItemChange) {
	if !m.pki.identity.BuiltIn() {
		return nil
	}
	for _, t := range tokens {
		g := ca.Grant{Kind: ca.KindJoin, Principal: poolPrincipal + t.Pool, Groups: []string{access.GroupSlave}, Uses: 1, Lifetime: poolCertLifetime,
			Expires: t.Expires.UTC().Round(0), Note: "machine " + t.Key}
		id := m.poolToken(t.Key, &g).ID
		change := items.Put(items.TokenKind, id, registry.AnyVersion, g)
		if t.Expires.IsZero() {
			change.Value = nil
		}
		changes = append(changes, change)
	}
	return changes
}

// revokeSlave revokes the certificate of a gone slave. Pools may fill only half of the list, so that an
// operator can always revoke. Beyond that, their certificates are barred from renewal and run out.
func (m *Master) revokeSlave(ctx context.Context, h ca.Holder, slave offer.SlaveID) error {
	if state, _ := m.pki.identity.State(); strings.HasPrefix(h.Principal, poolPrincipal) && h.Lifetime <= poolCertLifetime &&
		len(state.Revoked) >= ca.MaxRevoked/2 {
		h.Ended = true
		return m.items.Change(ctx, items.Put(items.HolderKind, h.ID, registry.AnyVersion, h))
	}
	return m.revoke(ctx, h, "slave "+string(slave)+" was marked gone")
}
