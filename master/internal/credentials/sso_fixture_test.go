package credentials

import (
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/ca"
)

// The fixture has the values of two registry items, as items.Put wrote them for a single sign-on. Without
// the flag, the certificate could be renewed for ever.
func TestSSO_StoredTokenAndHolderOpen(t *testing.T) {
	text, err := os.ReadFile("testdata/sso-v1.json")
	require.NoError(t, err)
	var stored struct {
		Token  ca.Grant
		Holder ca.Holder
	}
	require.NoError(t, json.Unmarshal(text, &stored))
	expires, groups := time.Date(2026, 1, 1, 8, 0, 0, 0, time.UTC), []string{"sso:team-a"}
	require.Equal(t, ca.Grant{Kind: ca.KindSession, Hash: "00", Principal: "a@example.org", Groups: groups, Expires: expires, SSO: true}, stored.Token)
	require.Equal(t, ca.Holder{Issuer: "01", Expires: expires,
		Subject: ca.Subject{ID: "02", Principal: "a@example.org", Groups: groups, Lifetime: 8 * time.Hour, SSO: true}}, stored.Holder)
}
