package marathon_test

import (
	"bufio"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/access"
)

// asTenant returns the site as a principal sees it who has the apps below /a and the default user.
func (s *site) asTenant() *site {
	checker := &access.Checker{
		Authenticator: access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) { return access.Principal{Name: "a"}, nil }),
		Authorizer: access.AuthorizerFunc(func(_ context.Context, _ access.Principal, a access.Action, o access.Object) error {
			if (a == access.ViewApp || a == access.WriteApp) && strings.HasPrefix(o.Name+"/", "/a/") || a == access.RunAs && o.User == "" {
				return nil
			}
			return errors.New("no rule")
		})}
	server := httptest.NewServer(checker.Handler(s.m.Handler()))
	s.t.Cleanup(server.Close)
	tenant := *s
	tenant.url = server.URL
	return &tenant
}

func TestAccessKeepsTenantsApart(t *testing.T) {
	s := open(t)
	tenant := s.asTenant()
	r, err := http.NewRequest("GET", tenant.url+"/v2/events", nil)
	require.NoError(t, err)
	r.Header.Set("Accept", "text/event-stream")
	events, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer events.Body.Close()

	// None of these fits, so their deployments and queue items stay.
	status, headers, body := s.call("POST", "/v2/apps", `{"id":"/hidden/web","cmd":"true","cpus":99}`)
	require.Equal(t, 201, status, body)
	foreign := headers.Get("Marathon-Deployment-Id")
	const containers = `"containers":[{"name":"c","exec":{"command":{"shell":"true"}},"resources":{"cpus":99,"mem":32}`
	status, _, body = s.call("POST", "/v2/pods", `{"id":"/hidden/pod",`+containers+`}]}`)
	require.Equal(t, 201, status, body)
	status, _, body = tenant.call("POST", "/v2/apps", `{"id":"/a/web","cmd":"true","cpus":99}`)
	require.Equal(t, 201, status, body)

	s.until("/v2/queue", "/hidden/web")
	s.until("/v2/queue", "/a/web")
	for _, path := range []string{"/v2/apps", "/v2/apps/*", "/v2/groups", "/v2/groups/a", "/v2/deployments", "/v2/queue", "/v2/apps/a/web", "/v2/pods", "/v2/pods::status"} {
		status, _, body := tenant.call("GET", path, "")
		require.Equal(t, 200, status, path)
		require.NotContains(t, body, "hidden", path)
		require.Equal(t, !strings.Contains(path, "pods"), strings.Contains(body, "/a/web"), path)
	}
	for _, c := range [][4]string{
		{"GET", "/", "", "app.view"}, {"GET", "/metrics", "", "metrics.view"}, {"GET", "/v2/eventSubscriptions", "", "app.view"},
		{"GET", "/v2/apps/hidden/web", "", "app.view"}, {"GET", "/v2/apps/hidden/none", "", "app.view"},
		{"GET", "/v2/apps/hidden/web/tasks", "", "app.view"}, {"GET", "/v2/apps/hidden/web/versions", "", "app.view"},
		{"GET", "/v2/groups/hidden", "", "app.view"}, {"GET", "/v2/groups/hidden/versions", "", "app.view"},
		{"GET", "/v2/pods/hidden/pod", "", "app.view"}, {"GET", "/v2/pods/hidden/pod::versions", "", "app.view"},
		{"POST", "/v2/apps", `{"id":"/b","cmd":"true"}`, "app.write"}, {"POST", "/v2/apps", `{"id":"/a/../b","cmd":"true"}`, "app.write"},
		{"PUT", "/v2/apps/hidden/web?force=true", `{"instances":0}`, "app.write"},
		{"PUT", "/v2/apps?force=true", `[{"id":"/a/new","cmd":"true"},{"id":"/hidden/web","instances":0}]`, "app.write"},
		{"DELETE", "/v2/apps/hidden/web", "", "app.write"}, {"POST", "/v2/apps/hidden/web/restart", "", "app.write"},
		{"DELETE", "/v2/apps/hidden/web/tasks", "", "app.write"}, {"DELETE", "/v2/queue/hidden/web/delay", "", "app.write"},
		{"DELETE", "/v2/deployments/" + foreign, "", "app.write"}, {"DELETE", "/v2/deployments/" + foreign + "?force=true", "", "app.write"},
		{"PUT", "/v2/groups?force=true", `{"apps":[]}`, "app.write"}, {"POST", "/v2/groups", `{"id":"/b"}`, "app.write"},
		{"DELETE", "/v2/groups/hidden?force=true", "", "app.write"}, {"DELETE", "/v2/pods/hidden/pod", "", "app.write"},
		{"POST", "/v2/apps", `{"id":"/a/new","cmd":"true","user":"postgres"}`, `task.run on user \"postgres\"`},
		{"POST", "/v2/pods", `{"id":"/a/pod",` + containers + `,"user":"postgres"}]}`, "task.run"},
		{"POST", "/v2/eventSubscriptions?callbackUrl=x", "", "service.manage"}, {"DELETE", "/v2/leader", "", "service.manage"},
		{"POST", "/logging", `{"level":"debug"}`, "service.manage"},
	} {
		status, _, body := tenant.call(c[0], c[1], c[2])
		require.Equal(t, 403, status, "%s %s: %s", c[0], c[1], body)
		require.Contains(t, body, c[3], "%s %s", c[0], c[1])
	}
	require.Len(t, s.m.Apps(false), 3)
	require.Len(t, s.m.Deployments(), 3)

	status, _, body = tenant.call("DELETE", "/v2/apps/a/web", "")
	require.Equal(t, 200, status, body)
	lines := bufio.NewScanner(events.Body)
	for lines.Scan() && lines.Text() != "event: app_terminated_event" {
		require.NotContains(t, lines.Text(), "hidden")
	}
	require.Equal(t, "event: app_terminated_event", lines.Text())
}

func TestHandlerRefusesForeignHost(t *testing.T) {
	s := open(t)
	r, err := http.NewRequest("POST", s.url+"/v2/apps", strings.NewReader(`{"id":"/x","cmd":"true"}`))
	require.NoError(t, err)
	r.Host = "page.example"
	r.Header.Set("Origin", "http://page.example")
	response, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, 403, response.StatusCode)
	require.Empty(t, s.m.Apps(false))
}
