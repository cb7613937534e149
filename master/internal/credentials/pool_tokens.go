package credentials

import (
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/poolcore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/master/internal/secrets"
	"github.com/meros-project/meros/offer/access"
)

const (
	// poolPrincipal, followed by a pool's name, is the principal of its slaves.
	poolPrincipal = "pool."
	// poolCertLifetime keeps a removed machine on the list of revoked certificates for a day. A running
	// one renews, and so outlasts an outage of the masters of half that time.
	poolCertLifetime = 24 * time.Hour
)

// poolToken derives a machine's token from its key and the masters' seal, so that any leader can repeat
// a request, and the registry holds no secret.
func (s *Service) poolToken(key string, g *ca.Grant) ca.Token {
	return g.TokenFrom(secrets.Derive(s.env.Identity.Seal(), "pool machine "+key))
}

// PoolJoinToken returns the token of a new machine; none without the built-in CA.
func (s *Service) PoolJoinToken(e poolcore.Create) string {
	if e.Pin == "" || !s.env.Identity.BuiltIn() {
		return ""
	}
	token := s.poolToken(e.Request.Key, new(ca.Grant))
	token.Pin, token.Masters = e.Pin, e.Request.Masters
	return token.String()
}

// PoolTokenChanges stores and deletes the tokens of machines.
func (s *Service) PoolTokenChanges(tokens []poolcore.Token) (changes []registry.ItemChange) {
	if !s.env.Identity.BuiltIn() {
		return nil
	}
	for _, t := range tokens {
		g := ca.Grant{Kind: ca.KindJoin, Principal: poolPrincipal + t.Pool, Groups: []string{access.GroupSlave}, Uses: 1, Lifetime: poolCertLifetime,
			Expires: t.Expires.UTC().Round(0), Note: "machine " + t.Key}
		id := s.poolToken(t.Key, &g).ID
		change := items.Put(items.TokenKind, id, registry.AnyVersion, g)
		if t.Expires.IsZero() {
			change.Value = nil
		}
		changes = append(changes, change)
	}
	return changes
}
