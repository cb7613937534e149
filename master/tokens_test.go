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
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/master/internal/duty"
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
			return m.tokenPrincipal(&http.Request{RemoteAddr: "127.0.0.1:1", Header: http.Header{"Authorization": {"Bearer " + token}}})
		}
		code := func(token string) string {
			p, err := who(token)
			require.NoError(t, err)
			code, _, err := m.newSignIn(ctx, p)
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
		session, expires, err := m.redeemSignIn(ctx, once)
		require.NoError(t, err)
		require.True(t, expires.Equal(origin.Expires), "a session does not outlast its origin")
		_, _, err = m.redeemSignIn(ctx, once)
		require.ErrorIs(t, err, errUnknownToken)
		time.Sleep(signInTTL)
		_, _, err = m.redeemSignIn(ctx, late)
		require.ErrorContains(t, err, "expired")

		second, _, err := m.redeemSignIn(ctx, code(session))
		require.NoError(t, err)
		require.NoError(t, m.endSignIn(ctx, session))
		_, err = who(session)
		require.Error(t, err)
		require.NoError(t, m.endSignIn(ctx, origin.Token), "which is no session, and stays")
		_, err = who(second)
		require.NoError(t, err)
		require.NoError(t, m.RevokeToken(ctx, origin.ID))
		_, err = who(second)
		require.ErrorContains(t, err, "signed in has been revoked")

		origin = create(0)
		for range 2 * maxSessions {
			code(origin.Token)
		}
		require.Len(t, m.Tokens(), maxSessions+1)
		time.Sleep(2 * pruneInterval)
		require.Len(t, slices.Collect(m.items.Current().OfKind(items.TokenKind)), 1, "expired tokens are deleted")
	})
}

// The item's value is a fixture of the stored format.
func TestHasSuccessor(t *testing.T) {
	since := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for goneAt, want := range map[time.Time]bool{since.Add(time.Second): true, since.Add(-time.Second): false} {
		state := registry.New()
		entry := registry.Entry{}
		for _, op := range []registry.Op{&registry.Open{Cluster: "c"}, &registry.AdmitSlave{}, &registry.AdmitSlave{}, &registry.MarkGone{ID: "s-1", At: goneAt},
			&registry.ChangeItems{Changes: []registry.ItemChange{{Kind: slaveHolderKind, Key: "s-2", Value: []byte(`{"holder":"a","since":"2026-01-01T00:00:00Z"}`)}}}} {
			entry.Commands = append(entry.Commands, registry.Command{Key: duty.RandomKey(), Op: op})
		}
		for _, result := range state.Apply(entry) {
			require.Nil(t, result.Err)
		}
		require.Equal(t, want, hasSuccessor(state.View(), "s-1", "a"))
		require.False(t, hasSuccessor(state.View(), "s-1", "b"))
	}
}
