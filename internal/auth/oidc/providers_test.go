package oidc

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/stretchr/testify/require"
	"golang.org/x/oauth2"
)

// The issuer is a closed port, so every answer has come through the proxy.
func TestClaims_OfRealProviders(t *testing.T) {
	const issuer, verified = "http://127.0.0.1:1", `,"email_verified":true`
	for _, c := range []struct{ claim, token, info, want string }{
		{"groups", ``, `{"sub":"1"}`, "--oidc-trust-email"},
		{"realm_access.roles", verified + `,"realm_access":{"roles":["a"]}`, ``, "[sso:a] <nil>"},
		{"resource_access.my.app.roles", verified + `,"resource_access":{"my.app":{"roles":["a"]}}`, ``, "[sso:a] <nil>"},
		{"groups", ``, `{"sub":"1","email":"a@example.com","email_verified":true,"groups":["b"]}`, "[sso:b] <nil>"},
		{"groups", ``, `{"sub":"1","email":"b@example.com","email_verified":true}`, "without the claim email_verified"},
		{"groups", verified, `{"sub":"2","groups":["b"]}`, "another subject"},
		{"groups", verified, `<html>`, "[] <nil>"},
		{"restricting", verified, `<html>`, "does not answer"},
		{"groups", ``, `<html>`, "does not answer"},
		{"groups", verified, ``, "[] <nil>"},
		{"restricting", verified, ``, "did not report your groups"},
		{"restricting", verified, `{"sub":"1"}`, "[] <nil>"},
		{"groups", verified + `,"_claim_names":{"groups":"src1"}`, ``, "above 200 groups"},
	} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Path != "/info":
				fmt.Fprintf(w, `{"issuer":%q,"userinfo_endpoint":%q}`, issuer, issuer+"/info")
			case c.info == "":
				w.WriteHeader(http.StatusUnauthorized)
			default:
				fmt.Fprint(w, c.info)
			}
		}))
		defer proxy.Close()
		p := New(Config{Issuer: issuer, UsernameClaim: "email", GroupsClaim: c.claim, Proxy: &url.URL{Scheme: "http", Host: proxy.Listener.Addr().String()}})
		p.cfg.GroupsOptional = func() bool { return c.claim != "restricting" }
		p.cfg.GroupsRequired = func() bool { return c.claim == "restricting" }
		var claims map[string]any
		require.NoError(t, json.Unmarshal([]byte(`{"sub":"1","email":"a@example.com"`+c.token+`}`), &claims))
		asked := p.with(t.Context(), func(ctx context.Context, found *oidc.Provider) error {
			return p.cfg.addUserInfo(ctx, found, &oauth2.Token{AccessToken: "x"}, claims)
		})
		who, err := p.cfg.principal(claims)
		require.Contains(t, fmt.Sprint(who.Groups, cmp.Or(asked, err)), c.want, c)
	}
}

// discover returns a Provider that has read a discovery document with the given further members.
func discover(t *testing.T, cfg Config, members, userInfo string) *Provider {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/info" {
			fmt.Fprint(w, userInfo)
			return
		}
		fmt.Fprintf(w, `{"issuer":"http://%[1]s","userinfo_endpoint":"http://%[1]s/info"%s}`, r.Host, members)
	}))
	t.Cleanup(server.Close)
	cfg.Issuer, cfg.GroupsClaim = server.URL, "groups"
	p := New(cfg)
	_, _, err := p.Start(t.Context(), "secret", "/back")
	require.NoError(t, err)
	return p
}

func TestUserInfo_GivesTheName(t *testing.T) {
	const address, verified = `,"email":"a@example.com"`, `,"email_verified":true`
	for _, c := range []struct{ claim, token, info, want string }{
		{"email", ``, address + verified, "a@example.com <nil>"},
		{"email", `,"groups":[]` + verified, address + verified, "a@example.com <nil>"},
		{"preferred_username", `,"groups":[]`, `,"preferred_username":"ann"`, "sso:ann <nil>"},
		{"email", address + verified, `,"email":"b@example.com"` + verified, "a@example.com <nil>"},
		{"email", verified, address, "without the claim email_verified"},
		{"email", verified, address + `,"email_verified":false`, "has not verified"},
		{"email", `,"sub":"2"`, address + verified, "another subject"},
		{"email", verified, `,broken`, "does not answer"},
		{"email", ``, ``, "--oidc-username-claim"},
		{"email", `,"hasgroups":true`, address + verified, "above 200 groups"},
	} {
		p := discover(t, Config{UsernameClaim: c.claim, GroupsOptional: func() bool { return true }}, "", `{"sub":"1"`+c.info+`}`)
		var claims map[string]any
		require.NoError(t, json.Unmarshal([]byte(`{"sub":"1"`+c.token+`}`), &claims))

		asked := p.with(t.Context(), func(ctx context.Context, found *oidc.Provider) error {
			return p.cfg.addUserInfo(ctx, found, &oauth2.Token{AccessToken: "x"}, claims)
		})
		who, err := p.cfg.principal(claims)
		require.Contains(t, fmt.Sprint(who.Name, " ", cmp.Or(asked, err)), c.want, c)
	}
}

func TestGroupsAdvice(t *testing.T) {
	const offered = `,"scopes_supported":["openid","email","groups"]`
	require.Contains(t, discover(t, Config{Scopes: []string{"email"}}, offered, "").GroupsAdvice(), "--oidc-scopes email,groups")
	require.Empty(t, discover(t, Config{Scopes: []string{"groups"}}, offered, "").GroupsAdvice())
	require.Empty(t, discover(t, Config{}, `,"scopes_supported":["openid"]`, "").GroupsAdvice())
}
