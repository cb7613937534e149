package oidc

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPrincipal_FromClaims(t *testing.T) {
	for text, want := range map[string]string{
		`{"email": "a@example.com", "groups": ["b", "admin", "b", 7, "x*", "\u001b"]}`: "a@example.com [sso:admin sso:b] <nil>",
		`{"email": "a@example.com", "email_verified": true, "groups": "one"}`:          "a@example.com [sso:one] <nil>",
		`{"email": "marathon"}`:                               "sso:marathon [] <nil>",
		`{"email": "a@example.com", "email_verified": false}`: "has not verified",
		`{"email": "a@example.com", "email_verified": []}`:    "has not verified",
		`{"email": 7}`:                 `claim "email" is missing`,
		`{"email": "a\n@example.com"}`: `claim "email" is missing`,
	} {
		var claims map[string]any
		require.NoError(t, json.Unmarshal([]byte(text), &claims))
		who, err := (&Config{UsernameClaim: "email", GroupsClaim: "groups", TrustEmail: true}).principal(claims)
		assert.Contains(t, fmt.Sprint(who.Name, " ", who.Groups, " ", err), want, text)
	}
}
