package master

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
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

const (
	maxTokens   = 10_000
	maxSessions = 32 // sign-ins and sessions of one principal; a further one replaces the oldest
	signInTTL   = time.Minute
	sessionTTL  = 12 * time.Hour
	// followerLag is how long a follower waits for a token that the leader may just have made.
	followerLag = 500 * time.Millisecond

	tokenCredential       = "token "
	certificateCredential = "certificate "
)

// errUnknownToken does not tell a wrong secret from a token that no longer exists.
var errUnknownToken = offer.Refuse(offer.ReasonUnauthenticated, "the token is unknown, expired or revoked")

func unauthenticated(format string, args ...any) error {
	return offer.Refuse(offer.ReasonUnauthenticated, fmt.Sprintf(format, args...))
}

func describeToken(id string, g ca.Grant) pki.Token {
	return pki.Token{ID: id, Kind: g.Kind, Principal: g.Principal, Groups: g.Groups, Expires: g.Expires, Uses: g.Uses, Creator: g.Creator, Note: g.Note}
}

// CreateToken makes a bearer or join token. The result's Token field is the only copy of the
// secret. Call it on the leader. A refusal is an *offer.Refusal.
func (m *Master) CreateToken(ctx context.Context, spec pki.TokenSpec) (pki.Token, error) {
	fail := func(err error) (pki.Token, error) { return pki.Token{}, fmt.Errorf("master: create a token: %w", err) }
	creator, _ := access.PrincipalFrom(ctx)
	g := ca.Grant{Kind: ca.KindBearer, Principal: spec.Principal, Groups: spec.Groups, Uses: spec.Uses, Lifetime: spec.CertLifetime,
		Note: spec.Note, Creator: creator.Name}
	if spec.Join {
		g.Kind = ca.KindJoin
	}
	if err := g.Complete(spec.TTL, time.Now()); err != nil {
		return fail(offer.Refuse(offer.ReasonInvalidField, err.Error()))
	}
	token := g.NewToken()
	if spec.Join {
		state, err := m.authorityForJoining(ctx)
		if err != nil {
			return fail(err)
		}
		token.Pin, token.Masters = state.Issuer(), state.Masters
	}
	count := 0
	for _, other := range items.Decoded[ca.Grant](m.items.Current(), items.TokenKind) {
		created := !other.SSO && (other.Kind == ca.KindBearer || other.Kind == ca.KindJoin)
		if created && time.Now().Before(other.Expires) {
			count++
		}
	}
	if count >= maxTokens {
		return fail(offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("there are %d tokens, the most that is allowed", count)))
	}
	if err := m.items.Change(ctx, items.Put(items.TokenKind, token.ID, 0, g)); err != nil {
		return fail(err)
	}
	made := describeToken(token.ID, g)
	made.Token, made.Warning = token.String(), m.groupWarning(g.Groups)
	access.Annotate(ctx, "token", token.ID)
	access.Annotate(ctx, "kind", g.Kind)
	access.Annotate(ctx, "holder", g.Principal)
	access.Annotate(ctx, "groups", strings.Join(g.Groups, ","))
	return made, nil
}

// Tokens lists the tokens that have not expired, by ID. A follower's list may lag.
func (m *Master) Tokens() []pki.Token {
	tokens, now := []pki.Token{}, time.Now()
	for it, g := range items.Decoded[ca.Grant](m.items.Current(), items.TokenKind) {
		if now.Before(g.Expires) {
			tokens = append(tokens, describeToken(it.Key, g))
		}
	}
	return tokens
}

// RevokeToken deletes a token, which also ends the console sessions that were opened with it.
// Certificates that a join token has issued stay valid. Call it on the leader.
func (m *Master) RevokeToken(ctx context.Context, id string) error {
	id = strings.ToLower(id)
	var err error
	if _, ok := m.items.Current().Get(items.TokenKind, id); ok || m.current.Load() == nil {
		err = m.items.Change(ctx, registry.ItemChange{Kind: items.TokenKind, Key: id, Version: registry.AnyVersion})
	} else {
		err = offer.Refuse(offer.ReasonUnknownID, fmt.Sprintf("token %.16q: does not exist", id))
	}
	if err != nil {
		return fmt.Errorf("master: revoke a token: %w", err)
	}
	m.backups.NoteRevokedToken()
	return nil
}

// findGrant returns the record of a valid token of one of the given kinds.
func (m *Master) findGrant(text string, kinds ...string) (*registry.Item, ca.Grant, error) {
	var g ca.Grant
	token, err := ca.ParseToken(text)
	if err != nil {
		return nil, g, unauthenticated("%v", err)
	}
	table := m.items.Current()
	it := items.Get(table, items.TokenKind, token.ID, &g)
	switch {
	case it == nil || !g.Matches(token):
		return nil, g, errUnknownToken
	case !time.Now().Before(g.Expires):
		return nil, g, unauthenticated("the token expired at %s", g.Expires.Format(time.RFC3339))
	case !slices.Contains(kinds, g.Kind):
		return nil, g, unauthenticated("the token is a %s token (allowed here: %s)", g.Kind, kinds[0])
	case m.revoked(table, g.Parent):
		return nil, g, unauthenticated("the credential that signed in has been revoked")
	}
	return it, g, nil
}

// revoked reports whether an access.Principal's Credential is known to be revoked.
func (m *Master) revoked(table *registry.Items, credential string) bool {
	if id, ok := strings.CutPrefix(credential, tokenCredential); ok && ca.IsID(id) {
		_, exists := table.Get(items.TokenKind, id)
		return !exists
	}
	if id, ok := strings.CutPrefix(credential, certificateCredential); ok && m.pki.identity.BuiltIn() {
		state, _ := m.pki.identity.State()
		_, revoked := state.Revoked[id]
		return revoked
	}
	return false
}

// tokenPrincipal authenticates a request by its Authorization header: a bearer token, or HTTP Basic
// with the principal as the user and a token as the password. It returns the zero Principal if
// there is no such header.
func (m *Master) tokenPrincipal(r *http.Request) (access.Principal, error) {
	header := r.Header.Get("Authorization")
	if header == "" {
		return access.Principal{}, nil
	}
	user, text, basic := r.BasicAuth()
	if scheme, rest, _ := strings.Cut(header, " "); strings.EqualFold(scheme, "Bearer") {
		text = rest
	}
	// Without a policy, other credentials are ignored: Mesos clients send some, and so do the users
	// of a program that mounts the handler under its own authentication.
	if !strings.Contains(strings.ToLower(text), ca.TokenPrefix) && !m.hasPolicy() {
		return access.Principal{}, nil
	}
	if from, err := netip.ParseAddrPort(r.RemoteAddr); r.TLS == nil && err == nil && !from.Addr().Unmap().IsLoopback() {
		return access.Principal{}, errors.New("a token is accepted only over TLS or on loopback; revoke this one, which was sent in plain text")
	}
	if !m.itemsLoaded() {
		return access.Principal{}, access.ErrUnavailable
	}
	it, g, err := m.awaitGrant(r.Context(), text)
	if refusal, ok := errors.AsType[*offer.Refusal](err); ok {
		return access.Principal{}, errors.New(refusal.Message)
	}
	if basic && user != g.Principal {
		return access.Principal{}, fmt.Errorf("user %.64q: must be the principal of the token", user)
	}
	return access.Principal{Name: g.Principal, Groups: g.Groups, Credential: tokenCredential + it.Key, Expires: g.Expires}, nil
}

// awaitGrant is findGrant for the tokens of requests, which a follower may not have applied yet.
func (m *Master) awaitGrant(ctx context.Context, text string) (*registry.Item, ca.Grant, error) {
	var timeout <-chan time.Time
	for {
		_, changed := m.items.Watch()
		it, g, err := m.findGrant(text, ca.KindBearer, ca.KindSession)
		if err != error(errUnknownToken) || m.current.Load() != nil {
			return it, g, err
		}
		if timeout == nil {
			timeout = time.After(followerLag)
		}
		select {
		case <-changed:
			continue
		case <-timeout:
		case <-ctx.Done():
		}
		return it, g, err
	}
}

// newSignIn makes a single-use code with which a browser becomes p.
func (m *Master) newSignIn(ctx context.Context, p access.Principal) (code string, expires time.Time, err error) {
	if p.Anonymous() || p.In(access.GroupTask) {
		return "", expires, offer.Refuse(offer.ReasonForbidden, p.String()+" cannot sign in")
	}
	now := time.Now()
	g := ca.Grant{Kind: ca.KindSignIn, Principal: p.Name, Groups: p.Groups, Creator: p.Name, Parent: p.Credential,
		Expires: now.Add(signInTTL).UTC(), Lifetime: sessionTTL}
	var parent ca.Grant
	if id, ok := strings.CutPrefix(p.Credential, tokenCredential); ok && items.Get(m.items.Current(), items.TokenKind, id, &parent) != nil {
		g.Parent = cmp.Or(parent.Parent, g.Parent) // a session cannot outlast its origin by signing in again
	}
	if !p.Expires.IsZero() {
		g.Lifetime = min(g.Lifetime, p.Expires.Sub(now))
	}
	token := g.NewToken()
	if err := m.storeSession(ctx, token.ID, g); err != nil {
		return "", expires, err
	}
	return token.String(), g.Expires, nil
}

// storeSession stores a token that a sign-in has made, and deletes its principal's oldest beyond
// maxSessions.
func (m *Master) storeSession(ctx context.Context, id string, g ca.Grant) error {
	var own []*registry.Item
	for it, other := range items.Decoded[ca.Grant](m.items.Current(), items.TokenKind) {
		if other.Principal == g.Principal && (other.SSO || other.Kind == ca.KindSignIn || other.Kind == ca.KindSession) {
			own = append(own, it)
		}
	}
	slices.SortFunc(own, func(a, b *registry.Item) int { return cmp.Compare(b.Version, a.Version) })
	changes := []registry.ItemChange{items.Put(items.TokenKind, id, 0, g)}
	for _, it := range own[min(len(own), maxSessions-1):min(len(own), registry.MaxItemChanges)] {
		changes = append(changes, registry.ItemChange{Kind: items.TokenKind, Key: it.Key, Version: registry.AnyVersion})
	}
	return m.items.Change(ctx, changes...)
}

// redeemSignIn exchanges a code for a bearer token, once. An invalid code is refused with
// offer.ReasonUnauthenticated.
func (m *Master) redeemSignIn(ctx context.Context, code string) (token string, expires time.Time, err error) {
	if m.current.Load() == nil {
		return "", expires, m.notLeading()
	}
	it, g, err := m.findGrant(code, ca.KindSignIn)
	if err != nil {
		return "", expires, err
	}
	g.Kind, g.Expires, g.Lifetime = ca.KindSession, g.Expires.Add(g.Lifetime-signInTTL), 0
	session := g.NewToken()
	switch err := m.items.Change(ctx, items.Delete(it), items.Put(items.TokenKind, session.ID, 0, g)); {
	case items.Conflicts(err):
		return "", expires, errUnknownToken
	case err != nil:
		return "", expires, err
	}
	return session.String(), g.Expires, nil
}

// endSignIn revokes a session by its token. It does nothing for any other token.
func (m *Master) endSignIn(ctx context.Context, token string) error {
	if it, _, err := m.findGrant(token, ca.KindSession); err == nil {
		return m.items.Change(ctx, registry.ItemChange{Kind: items.TokenKind, Key: it.Key, Version: registry.AnyVersion})
	}
	return nil
}
