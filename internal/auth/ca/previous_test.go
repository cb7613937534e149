package ca

import (
	"crypto/x509"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// onDay runs f by a clock that shows a day after the start of 2000.
func onDay(t *testing.T, n time.Duration, f func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(n * day)
		f(t)
	})
}

func reopen(t *testing.T, dir string) *Identity {
	id, err := Open(dir, nil)
	require.NoError(t, err)
	return id
}

func requireValid(t *testing.T, id *Identity) {
	cert, err := id.TLS().GetCertificate(nil)
	require.NoError(t, err)
	_, err = id.VerifyClient([]*x509.Certificate{cert.Leaf})
	require.NoError(t, err)
}

// The CA begins on day 100, and the true day is 200.
func TestWrongClock_MasterKeepsAValidCertificate(t *testing.T) {
	for _, wrong := range []time.Duration{225, 900, 120, 0} {
		dir := t.TempDir()
		onDay(t, 100, func(t *testing.T) {
			_, err := Found(dir, Subject{Principal: "master", Groups: []string{"master"}, Lifetime: 30 * day}, "m1:5050", nil)
			require.NoError(t, err)
		})
		onDay(t, 200, func(t *testing.T) { require.NoError(t, reopen(t, dir).RenewLocally()) })
		onDay(t, wrong, func(t *testing.T) {
			id := reopen(t, dir)
			before := id.Leaf()
			require.NoError(t, id.RenewLocally())
			if wrong < 100 {
				require.Same(t, before, id.Leaf(), "nothing is signed before the root's start")
				return
			}
			requireValid(t, id)
			state, _ := id.State()
			state, err := state.Rotate(id.Seal(), time.Now())
			require.NoError(t, err)
			require.NoError(t, id.Adopt(state))
			second, _, err := selfSign(state, id.Seal(), SubjectOf(before), time.Now())
			require.NoError(t, err)
			require.NoError(t, id.setCertificate(second))
		})
		onDay(t, 200, func(t *testing.T) {
			id := reopen(t, dir)
			requireValid(t, id)
			require.Equal(t, wrong != 0, id.current.Load().renewalDue(0.5))
			require.NoError(t, id.RenewLocally())
			require.False(t, id.current.Load().renewalDue(0.5))
			requireValid(t, id)
		})
	}
}

// The fixture has a certificate of day 0, a newer one of day 25, and a pending key. They protect nothing.
func TestOpenPreviousFixture(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/previous")))
	onDay(t, 1, func(t *testing.T) { requireValid(t, reopen(t, dir)) })
	onDay(t, 50, func(t *testing.T) { requireValid(t, reopen(t, dir)) })
	stored, _, err := reopen(t, "testdata/previous").renewalRequest()
	require.NoError(t, err)
	copied, _, err := reopen(t, dir).renewalRequest()
	require.NoError(t, err)
	require.True(t, stored.Equal(copied), "an expired certificate is renewed with the pending key")
}

func TestOpenWithAFullRevocationList(t *testing.T) {
	id := found(t)
	state, _ := id.State()
	state = state.Next(time.Now())
	state.Revoked = map[string]int64{}
	for i := range MaxRevoked {
		state.Revoked[fmt.Sprintf("%016x", i)] = time.Now().Unix()
	}
	require.NoError(t, id.Adopt(state))
	state, _ = reopen(t, id.dir).State()
	require.Len(t, state.Revoked, MaxRevoked)
}
