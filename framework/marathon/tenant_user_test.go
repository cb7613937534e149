package marathon_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/access"
)

func TestTenant_DefaultUser(t *testing.T) {
	s := open(t)
	table, err := access.Compile(&access.Policy{Rules: []access.Rule{
		{Principals: []string{"admin"}, Grant: "admin"},
		{Principals: []string{"ann"}, Grant: "tenant", Roles: []string{"a"}, Users: []string{"user-a"}, Apps: []string{"/a"}},
		{Principals: []string{"ann"}, Grant: "tenant", Roles: []string{"b"}, Users: []string{"user-b"}, Apps: []string{"/b"}},
	}})
	require.NoError(t, err)
	checker := &access.Checker{Authorizer: table,
		Authenticator: access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) { return access.Principal{Name: "ann"}, nil })}
	server := httptest.NewServer(checker.Handler(s.m.Handler()))
	defer server.Close()
	ann := *s
	ann.url = server.URL

	ann.expect(201, `"user":"user-a"`, "POST", "/v2/apps", `{"id":"/a/web","cmd":"x","instances":0}`)
	ann.expect(201, `"user":"user-b"`, "POST", "/v2/apps", `{"id":"/b/web","cmd":"x","instances":0}`)
	ann.expect(403, "task.run", "POST", "/v2/apps", `{"id":"/a/other","cmd":"x","user":"other"}`)
	ann.expect(201, `"user":"user-a"`, "POST", "/v2/pods",
		`{"id":"/a/pod","scaling":{"kind":"fixed","instances":0},"containers":[{"name":"c","exec":{"command":{"shell":"x"}}}]}`)
	ann.expect(403, "task.run", "POST", "/v2/pods", `{"id":"/a/other","containers":[{"name":"c","user":"other","exec":{"command":{"shell":"x"}}}]}`)

	before, _ := s.m.App("/a/web")
	ann.expect(200, "", "PUT", "/v2/apps/a/web?force=true&partialUpdate=false", `{"cmd":"x","instances":0}`)
	after, _ := s.m.App("/a/web")
	require.Equal(t, before.Version, after.Version, "the same definition is no change")

	s.as("admin").expect(201, "", "POST", "/v2/apps", `{"id":"/a/old","cmd":"x","role":"a","cpus":99,"instances":1}`)
	for _, c := range []struct{ change, user string }{{`{"instances":2}`, ""}, {`{"cmd":"y"}`, "user-a"}} {
		ann.expect(200, "", "PUT", "/v2/apps/a/old?force=true", c.change)
		app, _ := s.m.App("/a/old")
		require.Equal(t, c.user, app.User, c.change)
	}
}
