package master

import (
	"context"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

func TestSignInTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, err := New(Config{Election: election.Standalone(), Listen: "m:1", Network: memtransport.New()})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- m.Run(ctx) }()
		defer func() { cancel(); require.NoError(t, <-done) }()
		synctest.Wait()

		who := func(token string) (access.Principal, error) {
			return m.credentials.TokenPrincipal(&http.Request{RemoteAddr: "127.0.0.1:1", Header: http.Header{"Authorization": {"Bearer " + token}}})
		}
		code := func(token string) string {
			p, err := who(token)
			require.NoError(t, err)
			code, _, err := m.credentials.NewSignIn(ctx, p)
			require.NoError(t, err)
			return code
		}
		create := func(ttl time.Duration) pki.Token {
			token, err := m.CreateToken(ctx, pki.TokenSpec{Principal: "alice", TTL: ttl})
			require.NoError(t, err)
			return token
		}
		p, err := who("of-the-host-program")
		require.NoError(t, err)
		require.True(t, p.Anonymous(), "without a policy, other credentials are ignored")

		origin := create(time.Hour)
		once, late := code(origin.Token), code(origin.Token)
		_, err = who(once)
		require.ErrorContains(t, err, "sign-in token")
		session, expires, err := m.credentials.RedeemSignIn(ctx, once)
		require.NoError(t, err)
		require.True(t, expires.Equal(origin.Expires), "a session does not outlast its origin")
		_, _, err = m.credentials.RedeemSignIn(ctx, once)
		require.ErrorContains(t, err, "the token is unknown")
		time.Sleep(time.Minute)
		_, _, err = m.credentials.RedeemSignIn(ctx, late)
		require.ErrorContains(t, err, "expired")

		second, _, err := m.credentials.RedeemSignIn(ctx, code(session))
		require.NoError(t, err)
		require.NoError(t, m.credentials.EndSignIn(ctx, session))
		_, err = who(session)
		require.Error(t, err)
		require.NoError(t, m.credentials.EndSignIn(ctx, origin.Token), "which is no session, and stays")
		_, err = who(second)
		require.NoError(t, err)
		require.NoError(t, m.RevokeToken(ctx, origin.ID))
		_, err = who(second)
		require.ErrorContains(t, err, "signed in has been revoked")

		const maxSessions = 32
		origin = create(0)
		for range 2 * maxSessions {
			code(origin.Token)
		}
		require.Len(t, m.Tokens(), maxSessions+1)
		time.Sleep(20 * time.Minute)
		require.Len(t, slices.Collect(m.items.Current().OfKind(items.TokenKind)), 1, "expired tokens are deleted")
	})
}
