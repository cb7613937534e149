package credentials

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/poolcore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

func (l *testLeader) bearerToken(principal string, ttl time.Duration) pki.Token {
	return l.token(pki.TokenSpec{Principal: principal, Groups: []string{access.GroupViewer}, TTL: ttl})
}

func bearerRequest(token string) *http.Request {
	r := httptest.NewRequest(http.MethodGet, "https://m1/", nil)
	r.Header.Set("Authorization", "bearer "+token)
	return r
}

func (l *testLeader) authenticate(token string) (access.Principal, error) {
	return l.TokenPrincipal(bearerRequest(token))
}

func (l *testLeader) principalOf(token string) access.Principal {
	l.t.Helper()
	p, err := l.authenticate(token)
	require.NoError(l.t, err)
	return p
}

// signIn returns the token of a new session.
func (l *testLeader) signIn(p access.Principal) string {
	code, _, err := l.NewSignIn(l.t.Context(), p)
	require.NoError(l.t, err)
	session, _, err := l.RedeemSignIn(l.t.Context(), code)
	require.NoError(l.t, err)
	return session
}

func TestTokenPrincipal_NeedsAValidBearerToken(t *testing.T) {
	withLeader(t, func(t *testing.T, l *testLeader) {
		token, revoked := l.bearerToken("alice", time.Hour), l.bearerToken("bob", time.Hour)
		want := access.Principal{Name: "alice", Groups: []string{access.GroupViewer}, Credential: TokenPrefix + token.ID, Expires: token.Expires}
		require.Equal(t, want, l.principalOf(token.Token))

		require.NoError(t, l.RevokeToken(t.Context(), strings.ToUpper(revoked.ID)))
		requireReason(t, l.RevokeToken(t.Context(), revoked.ID), offer.ReasonUnknownID, "does not exist")
		require.Len(t, l.Tokens(), 1)
		require.Empty(t, l.Tokens()[0].Token)
		wrongSecret := ca.Token{ID: token.ID, Secret: strings.Repeat("0", 32)}
		for text, why := range map[string]string{
			revoked.Token:                           "unknown, expired or revoked",
			wrongSecret.String():                    "unknown, expired or revoked",
			token.Token + "0":                       "malformed",
			l.joinToken(1, access.GroupSlave).Token: "is a join token",
		} {
			require.ErrorContains(t, errorOf(l.authenticate(text)), why)
		}

		time.Sleep(time.Hour)
		require.ErrorContains(t, errorOf(l.authenticate(token.Token)), "the token expired")
		require.False(t, slices.ContainsFunc(l.Tokens(), func(o pki.Token) bool { return o.ID == token.ID }))
	})
}

func TestTokenPrincipal_ChecksHowTheTokenCame(t *testing.T) {
	withLeader(t, func(t *testing.T, l *testLeader) {
		token := l.bearerToken("alice", time.Hour).Token
		for from, accepted := range map[string]bool{"127.0.0.1:1": true, "[::ffff:127.0.0.1]:1": true, "unix socket": true, "192.0.2.1:1": false} {
			r := bearerRequest(token)
			r.TLS, r.RemoteAddr = nil, from
			require.Equal(t, accepted, errorOf(l.TokenPrincipal(r)) == nil, "in plain text from %s", from)
		}
		for user, accepted := range map[string]bool{"alice": true, "admin": false} {
			r := bearerRequest("")
			r.SetBasicAuth(user, token)
			p, err := l.TokenPrincipal(r)
			require.Equal(t, accepted, err == nil, user)
			require.Equal(t, accepted, p.Name == "alice", user)
		}

		require.Zero(t, l.principalOf("of another system"))
		l.hasPolicy = true
		require.ErrorContains(t, errorOf(l.authenticate("of another system")), "malformed")
		require.NoError(t, errorOf(l.TokenPrincipal(httptest.NewRequest(http.MethodGet, "/", nil))), "the policy decides on anonymous callers")

		l.env.CaughtUp = func(context.Context) bool { return false }
		require.ErrorIs(t, errorOf(l.authenticate(token)), access.ErrUnavailable)
		require.ErrorContains(t, errorOf(l.authenticate(token)), "has not caught up with a leader since it started, which takes a quorum and a connection to the leader")
	})
}

func TestTokenPrincipal_WaitsOnAFollowerOnly(t *testing.T) {
	withLeader(t, func(t *testing.T, l *testLeader) {
		g := ca.Grant{Kind: ca.KindBearer, Principal: "alice", Expires: time.Now().Add(time.Hour)}
		token, start := g.NewToken(), time.Now()
		require.Error(t, errorOf(l.authenticate(token.String())))
		require.Zero(t, time.Since(start))

		l.follows = true
		require.Error(t, errorOf(l.authenticate(token.String())))
		require.Equal(t, followerLag, time.Since(start))
		requireReason(t, l.RevokeToken(t.Context(), token.ID), offer.ReasonNotLeader, "")

		applied := l.env.Items.Current()
		l.put(items.TokenKind, token.ID, g)
		l.env.Items.Publish(applied)
		time.AfterFunc(followerLag/2, func() { l.env.Items.Publish(l.state.Items()) })
		require.Equal(t, "alice", l.principalOf(token.String()).Name)
	})
}

func TestCreateToken_Refuses(t *testing.T) {
	withLeader(t, func(t *testing.T, l *testLeader) {
		create := func(spec pki.TokenSpec) error { return errorOf(l.CreateToken(t.Context(), spec)) }
		requireReason(t, create(pki.TokenSpec{Principal: "a b"}), offer.ReasonInvalidField, "principal")
		l.follows = true
		requireReason(t, create(pki.TokenSpec{Principal: "a"}), offer.ReasonNotLeader, "")
		l.follows = false

		later := time.Now().Add(time.Hour)
		l.put(items.TokenKind, "expired", ca.Grant{Kind: ca.KindBearer, Expires: time.Now()})
		l.put(items.TokenKind, "session", ca.Grant{Kind: ca.KindSession, Expires: later})
		l.put(items.TokenKind, "sso", ca.Grant{Kind: ca.KindJoin, SSO: true, Expires: later})
		var others []registry.ItemChange
		for i := range maxTokens - 1 {
			others = append(others, items.Put(items.TokenKind, strconv.Itoa(i), 0, ca.Grant{Kind: ca.KindJoin, Expires: later}))
		}
		require.NoError(t, l.env.Items.ChangeInBatches(t.Context(), others))
		require.NoError(t, create(pki.TokenSpec{Principal: "a"}))
		requireReason(t, create(pki.TokenSpec{Principal: "a"}), offer.ReasonLimitReached, "10000 tokens")
	})
}

func TestEndOnRevocation_EndsAStreamWithItsToken(t *testing.T) {
	withLeader(t, func(t *testing.T, l *testLeader) {
		const callerLeaves = 2 * time.Hour
		streamTime := func(p access.Principal) time.Duration {
			ctx, cancel := context.WithTimeout(contextOf(p), callerLeaves)
			defer cancel()
			start := time.Now()
			stream := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
			l.EndOnRevocation(stream).ServeHTTP(nil, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil))
			return time.Since(start)
		}
		revokeInAMinute := func(token pki.Token) { time.AfterFunc(time.Minute, func() { l.put(items.TokenKind, token.ID, nil) }) }

		require.Equal(t, callerLeaves, streamTime(access.Principal{Credential: CertificatePrefix + "0123456789abcdef"}))
		require.Equal(t, callerLeaves, streamTime(access.Principal{Credential: TokenPrefix + "of a user's authenticator"}))
		require.Equal(t, time.Hour, streamTime(l.principalOf(l.bearerToken("alice", time.Hour).Token)))

		token := l.bearerToken("alice", time.Hour)
		p := l.principalOf(token.Token)
		revokeInAMinute(token)
		require.Equal(t, time.Minute, streamTime(p))

		origin := l.bearerToken("alice", time.Hour)
		session := l.principalOf(l.signIn(l.principalOf(origin.Token)))
		revokeInAMinute(origin)
		require.Equal(t, time.Minute, streamTime(session))
	})
}

func TestSignIn_CodeWorksOnceAndBriefly(t *testing.T) {
	withLeader(t, func(t *testing.T, l *testLeader) {
		newCode := func(p access.Principal) (string, error) {
			code, _, err := l.NewSignIn(t.Context(), p)
			return code, err
		}
		redeem := func(code string) error {
			_, _, err := l.RedeemSignIn(t.Context(), code)
			return err
		}
		for _, p := range []access.Principal{{}, {Name: "job", Groups: []string{access.GroupTask}}} {
			requireReason(t, errorOf(newCode(p)), offer.ReasonForbidden, "cannot sign in")
		}

		code, _ := newCode(access.Principal{Name: "alice"})
		late, _ := newCode(access.Principal{Name: "alice"})
		require.ErrorContains(t, errorOf(l.authenticate(code)), "is a sign-in token")
		requireReason(t, redeem(l.bearerToken("alice", time.Hour).Token), offer.ReasonUnauthenticated, "is a bearer token")
		l.writeError = offer.Refuse(offer.ReasonConditionFailed, "another browser was faster")
		requireReason(t, redeem(code), offer.ReasonUnauthenticated, "")
		l.writeError = context.DeadlineExceeded
		require.ErrorIs(t, redeem(code), l.writeError)
		require.ErrorIs(t, errorOf(newCode(access.Principal{Name: "alice"})), l.writeError)
		l.writeError = nil

		require.NoError(t, redeem(code))
		requireReason(t, redeem(code), offer.ReasonUnauthenticated, "")
		time.Sleep(signInTTL)
		requireReason(t, redeem(late), offer.ReasonUnauthenticated, "expired")
		l.follows = true
		requireReason(t, redeem(code), offer.ReasonNotLeader, "")
	})
}

func TestSignIn_SessionEndsWithItsOrigin(t *testing.T) {
	withLeader(t, func(t *testing.T, l *testLeader) {
		token := l.bearerToken("alice", time.Hour)
		first := l.signIn(l.principalOf(token.Token))
		second := l.signIn(l.principalOf(first))
		require.Equal(t, token.Expires, l.principalOf(second).Expires)

		require.NoError(t, l.EndSignIn(t.Context(), token.Token), "it is no session, and stays")
		require.NoError(t, l.EndSignIn(t.Context(), first))
		require.Error(t, errorOf(l.authenticate(first)))
		require.Equal(t, []string{access.GroupViewer}, l.principalOf(second).Groups)
		require.NoError(t, l.RevokeToken(t.Context(), token.ID))
		require.ErrorContains(t, errorOf(l.authenticate(second)), "signed in has been revoked")

		for _, end := range []func(id string){
			func(id string) { require.NoError(t, l.RevokeCertificate(t.Context(), id)) },
			func(id string) { l.editHolder(id, func(h *ca.Holder) { h.Ended = true }) },
		} {
			user := l.joinAt("", access.GroupViewer)
			session := l.signIn(access.Principal{Name: "bob", Credential: CertificatePrefix + user.ID})
			require.WithinDuration(t, time.Now().Add(SessionTTL), l.principalOf(session).Expires, 0)
			end(user.ID)
			require.ErrorContains(t, errorOf(l.authenticate(session)), "signed in has been revoked")
		}
	})
}

func TestSignIn_ReplacesOnlyThePrincipalsOldestSession(t *testing.T) {
	withLeader(t, func(t *testing.T, l *testLeader) {
		alice := access.Principal{Name: "alice"}
		kept := []string{l.bearerToken("alice", time.Hour).Token, l.signIn(access.Principal{Name: "bob"})}
		oldest := l.signIn(alice)
		for range maxSessions - 1 {
			kept = append(kept, l.signIn(alice))
		}
		require.Equal(t, "alice", l.principalOf(oldest).Name)

		kept = append(kept, l.signIn(alice))
		require.Error(t, errorOf(l.authenticate(oldest)))
		for _, token := range kept {
			require.NotZero(t, l.principalOf(token))
		}
	})
}

func TestIssueForSSO_GrantsNoMoreThanTheLifetime(t *testing.T) {
	withLeader(t, func(t *testing.T, l *testLeader) {
		alice := access.Principal{Name: "alice", Groups: []string{access.GroupViewer}}
		session, err := l.IssueForSSO(t.Context(), alice, time.Hour, false)
		require.NoError(t, err)
		require.WithinDuration(t, time.Now().Add(time.Hour), l.principalOf(session.Token).Expires, 0)

		token, err := l.IssueForSSO(t.Context(), alice, time.Hour, true)
		require.NoError(t, err)
		require.WithinDuration(t, time.Now().Add(signInTTL), token.Expires, 0)
		require.Contains(t, token.Token, l.authority().Issuer()+"@"+l.address)
		login := l.nodeOf(l.tryJoin(token, ca.Request{}))
		require.Equal(t, time.Hour, login.Lifetime)
		require.ErrorContains(t, errorOf(l.tryJoin(token, ca.Request{})), "used up")
		requireReason(t, errorOf(l.Renew(login.request(), ca.Request{CSR: newCSR(t)})), offer.ReasonForbidden, "single sign-on")

		held := l.holder(login.ID)
		for i := range maxSSOCertificates - 2 {
			l.put(items.HolderKind, strconv.Itoa(i), held)
		}
		l.put(items.HolderKind, "by token", ca.Holder{Subject: ca.Subject{Principal: "alice"}, Expires: held.Expires})
		require.NoError(t, errorOf(l.IssueForSSO(t.Context(), alice, time.Hour, true)))
		l.put(items.HolderKind, "last", held)
		requireReason(t, errorOf(l.IssueForSSO(t.Context(), alice, time.Hour, true)), offer.ReasonLimitReached, "100 certificates")
		require.NoError(t, errorOf(l.IssueForSSO(t.Context(), access.Principal{Name: "bob"}, time.Hour, true)))
		time.Sleep(time.Hour)
		require.NoError(t, errorOf(l.IssueForSSO(t.Context(), alice, time.Hour, true)))

		l.follows = true
		requireReason(t, errorOf(l.IssueForSSO(t.Context(), alice, time.Hour, false)), offer.ReasonNotLeader, "")
	})
}

func TestPoolToken_AdmitsOneSlaveWhileItsMachineIsWanted(t *testing.T) {
	withLeader(t, func(t *testing.T, l *testLeader) {
		tokenOf := func(machine string) pki.Token {
			create := poolcore.Create{Pin: l.authority().Issuer()}
			create.Request.Key, create.Request.Masters = machine, []string{l.address}
			return pki.Token{Token: l.PoolJoinToken(create)}
		}
		later := time.Now().Add(time.Hour)
		changes := l.PoolTokenChanges([]poolcore.Token{{Pool: "gpu", Key: "a", Expires: later}, {Pool: "gpu", Key: "b", Expires: later}, {Key: "b"}})
		require.NoError(t, l.change(t.Context(), changes...))

		slave := l.nodeOf(l.tryJoin(tokenOf("a"), ca.Request{}))
		require.Equal(t, ca.Subject{ID: slave.ID, Principal: "pool.gpu", Groups: []string{access.GroupSlave}, Lifetime: oneDay}, slave.Subject)
		require.ErrorContains(t, errorOf(l.tryJoin(tokenOf("a"), ca.Request{})), "used up")
		require.ErrorContains(t, errorOf(l.tryJoin(tokenOf("b"), ca.Request{})), "unknown")
		require.Empty(t, l.PoolJoinToken(poolcore.Create{}))
	})
}

func TestIssueForSSO_StoresTheInitialPolicyFirst(t *testing.T) {
	l := newUnstoredLeader(t)
	_, err := l.IssueForSSO(t.Context(), access.Principal{Name: "alice"}, time.Hour, false)
	require.NoError(t, err)
	require.True(t, l.has(items.PolicyKind, items.PolicyKey))
}
