package oidc

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/signon"
)

var base64URL = base64.RawURLEncoding.EncodeToString

// An echoIssuer is a provider on loopback whose codes are the ID tokens that it gives for them.
type echoIssuer struct {
	*httptest.Server
	key ed25519.PrivateKey
}

func startEchoIssuer(t *testing.T) (*echoIssuer, *Provider) {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	i := &echoIssuer{key: private}
	i.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch code := r.FormValue("code"); {
		case r.URL.Path == "/keys":
			fmt.Fprintf(w, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, base64URL(public))
		case r.URL.Path != "/token":
			fmt.Fprintf(w, `{"issuer":"%[1]s","token_endpoint":"%[1]s/token","jwks_uri":"%[1]s/keys","id_token_signing_alg_values_supported":["EdDSA"]}`, "http://"+r.Host)
		case code == "outage":
			w.WriteHeader(http.StatusInternalServerError)
		case code == "spent" || r.FormValue("code_verifier") == "":
			w.WriteHeader(http.StatusBadRequest)
		default:
			fmt.Fprintf(w, `{"access_token":"x","id_token":%q}`, code)
		}
	}))
	t.Cleanup(i.Close)
	return i, New(Config{Issuer: i.URL, ClientID: "meros", UsernameClaim: "email", GroupsClaim: "groups"})
}

// sign returns a valid ID token, but for the given claims.
func (i *echoIssuer) sign(t *testing.T, changed map[string]any) string {
	claims := map[string]any{"iss": i.URL, "aud": "meros", "exp": time.Now().Add(time.Hour).Unix(), "email": "a@example.com", "email_verified": true}
	maps.Copy(claims, changed)
	payload, err := json.Marshal(claims)
	require.NoError(t, err)
	signed := base64URL([]byte(`{"alg":"EdDSA"}`)) + "." + base64URL(payload)
	return signed + "." + base64URL(ed25519.Sign(i.key, []byte(signed)))
}

func TestFinish_TakesOnlyTheTokenOfItsOwnSignIn(t *testing.T) {
	issuer, p := startEchoIssuer(t)
	address, state, err := p.Start(t.Context(), "my-secret", "/back")
	require.NoError(t, err)
	require.NotContains(t, address, "my-secret")
	parsed, err := url.Parse(address)
	require.NoError(t, err)
	require.Equal(t, state, parsed.Query().Get("state"))
	require.Equal(t, "S256", parsed.Query().Get("code_challenge_method"))
	code := issuer.sign(t, map[string]any{"nonce": parsed.Query().Get("nonce")})

	who, err := p.Finish(t.Context(), "my-secret", "/back", code)
	require.NoError(t, err)
	require.Equal(t, "a@example.com", who.Name)
	_, err = p.Finish(t.Context(), "another", "/back", code)
	require.ErrorContains(t, err, "belongs to another sign-in")

	for code, providersFault := range map[string]bool{"spent": false, "outage": true} {
		_, err = p.Finish(t.Context(), "my-secret", "/back", code)
		require.Error(t, err)
		require.Equal(t, providersFault, errors.Is(err, signon.ErrProvider), code)
	}
}

func TestVerify_RefusesATokenThatIsNotForThisClusterNow(t *testing.T) {
	issuer, p := startEchoIssuer(t)
	groups := func(n int) (names []string) {
		for i := range n {
			names = append(names, fmt.Sprint(i))
		}
		return names
	}
	valid := map[string]any{"nonce": "any", "iat": time.Now().Add(4 * time.Minute).Unix(), "groups": groups(maxGroups), "email": strings.Repeat("a", maxName)}
	who, err := p.Verify(t.Context(), issuer.sign(t, valid))
	require.NoError(t, err)
	require.Len(t, who.Groups, maxGroups)

	for why, claims := range map[string]map[string]any{
		"audience":         {"aud": "another"},
		"expired":          {"exp": time.Now().Add(-time.Minute).Unix()},
		"in the future":    {"iat": time.Now().Add(time.Hour).Unix()},
		"201 groups":       {"groups": groups(maxGroups + 1)},
		"sent a pointer":   {"hasgroups": true},
		"1 to 128 bytes":   {"email": strings.Repeat("a", maxName+1)},
		"or not valid":     {"email": " a@example.com"},
		"has not verified": {"email_verified": "false"},
	} {
		_, err := p.Verify(t.Context(), issuer.sign(t, claims))
		require.ErrorContains(t, err, why)
	}

	other, _ := startEchoIssuer(t)
	_, err = p.Verify(t.Context(), other.sign(t, map[string]any{"iss": issuer.URL}))
	require.ErrorContains(t, err, "signature")
	require.NotErrorIs(t, err, signon.ErrProvider)
}

func TestVerify_RefusesUnknownGroupsIfThePolicyRestrictsAny(t *testing.T) {
	issuer, p := startEchoIssuer(t)
	_, err := p.Verify(t.Context(), issuer.sign(t, nil))
	require.NoError(t, err)

	p.cfg.GroupsRequired = func() bool { return true }
	_, err = p.Verify(t.Context(), issuer.sign(t, nil))
	require.ErrorContains(t, err, "did not report your groups")
	_, err = p.Verify(t.Context(), issuer.sign(t, map[string]any{"groups": []string{}}))
	require.NoError(t, err)
}
