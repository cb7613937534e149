package credentials

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// NewSignIn makes a single-use code with which a browser becomes p.
func (s *Service) NewSignIn(ctx context.Context, p access.Principal) (code string, expires time.Time, err error) {
	if p.Anonymous() || p.In(access.GroupTask) {
		return "", expires, offer.Refuse(offer.ReasonForbidden, p.String()+" cannot sign in")
	}
	now := time.Now()
	g := ca.Grant{Kind: ca.KindSignIn, Principal: p.Name, Groups: p.Groups, Creator: p.Name, Parent: p.Credential,
		Expires: now.Add(signInTTL).UTC(), Lifetime: SessionTTL}
	var parent ca.Grant
	if id, ok := strings.CutPrefix(p.Credential, TokenPrefix); ok && items.Get(s.env.Items.Current(), items.TokenKind, id, &parent) != nil {
		g.Parent = cmp.Or(parent.Parent, g.Parent) // a session cannot outlast its origin by signing in again
	}
	if !p.Expires.IsZero() {
		g.Lifetime = min(g.Lifetime, p.Expires.Sub(now))
	}
	token := g.NewToken()
	if err := s.storeSession(ctx, token.ID, g); err != nil {
		return "", expires, err
	}
	return token.String(), g.Expires, nil
}

// storeSession stores a token that a sign-in has made, and deletes its principal's oldest beyond
// maxSessions.
func (s *Service) storeSession(ctx context.Context, id string, g ca.Grant) error {
	if err := s.storeFirstAuthority(ctx); err != nil {
		return err
	}

	var own []*registry.Item
	for it, other := range items.Decoded[ca.Grant](s.env.Items.Current(), items.TokenKind) {
		if other.Principal == g.Principal && (other.SSO || other.Kind == ca.KindSignIn || other.Kind == ca.KindSession) {
			own = append(own, it)
		}
	}
	slices.SortFunc(own, func(a, b *registry.Item) int { return cmp.Compare(b.Version, a.Version) })
	changes := []registry.ItemChange{items.Put(items.TokenKind, id, 0, g)}
	for _, it := range own[min(len(own), maxSessions-1):min(len(own), registry.MaxItemChanges)] {
		changes = append(changes, registry.ItemChange{Kind: items.TokenKind, Key: it.Key, Version: registry.AnyVersion})
	}
	return s.env.Items.Change(ctx, changes...)
}

// RedeemSignIn exchanges a code for a bearer token, once. An invalid code is refused with
// offer.ReasonUnauthenticated.
func (s *Service) RedeemSignIn(ctx context.Context, code string) (token string, expires time.Time, err error) {
	if !s.env.Leads() {
		return "", expires, s.env.NotLeading()
	}
	it, g, err := s.findGrant(code, ca.KindSignIn)
	if err != nil {
		return "", expires, err
	}
	g.Kind, g.Expires, g.Lifetime = ca.KindSession, g.Expires.Add(g.Lifetime-signInTTL), 0
	session := g.NewToken()
	switch err := s.env.Items.Change(ctx, items.Delete(it), items.Put(items.TokenKind, session.ID, 0, g)); {
	case items.Conflicts(err):
		return "", expires, errUnknownToken
	case err != nil:
		return "", expires, err
	}
	return session.String(), g.Expires, nil
}

// EndSignIn revokes a session by its token. It does nothing for any other token.
func (s *Service) EndSignIn(ctx context.Context, token string) error {
	if it, _, err := s.findGrant(token, ca.KindSession); err == nil {
		return s.env.Items.Change(ctx, registry.ItemChange{Kind: items.TokenKind, Key: it.Key, Version: registry.AnyVersion})
	}
	return nil
}

// maxSSOCertificates is how many unexpired certificates one person may have from single sign-on.
const maxSSOCertificates = 100

// IssueForSSO makes a session token or, if the caller wants a certificate and the cluster can sign one, a
// join token.
func (s *Service) IssueForSSO(ctx context.Context, who access.Principal, lifetime time.Duration, certificate bool) (pki.Token, error) {
	now := time.Now().UTC()
	g := ca.Grant{Kind: ca.KindSession, Principal: who.Name, Groups: who.Groups, Creator: who.Name, Note: "single sign-on", SSO: true,
		Expires: now.Add(lifetime)}
	token := g.NewToken()
	if certificate && s.env.Identity.BuiltIn() {
		state, err := s.authorityForJoining(ctx)
		if err != nil {
			return pki.Token{}, err
		}
		held := 0
		for _, h := range items.Decoded[ca.Holder](s.env.Items.Current(), items.HolderKind) {
			if h.SSO && h.Principal == who.Name && now.Before(h.Expires) {
				held++
			}
		}
		if held >= maxSSOCertificates {
			return pki.Token{}, offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("%s has %d certificates that have not expired, the most that is allowed", who, held))
		}
		g.Kind, g.Uses, g.Lifetime, g.Expires = ca.KindJoin, 1, lifetime, now.Add(signInTTL)
		token.Pin, token.Masters = state.Issuer(), s.mastersForToken(ctx, state)
	}
	if err := s.storeSession(ctx, token.ID, g); err != nil {
		return pki.Token{}, err
	}
	made := describeToken(token.ID, g)
	made.Token = token.String()
	return made, nil
}
