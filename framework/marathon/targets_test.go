package marathon_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/access"
)

func TestApps_AViewerGetsScrapeTargets(t *testing.T) {
	s := open(t)
	status, _, body := s.call("POST", "/v2/apps", `{"id":"/web","cmd":"sleep 1000 # hidden","cpus":0.1,"mem":32,"env":{"A":"hidden"},"labels":{"scrape":"yes"}}`)
	require.Equal(t, 201, status, body)
	s.until("/v2/apps/web", "TASK_RUNNING")
	policy, err := access.Compile(access.Initial())
	require.NoError(t, err)
	checker := &access.Checker{Authorizer: policy, Authenticator: access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) {
		return access.Principal{Name: "prometheus", Groups: []string{access.GroupViewer}}, nil
	})}
	server := httptest.NewServer(checker.Handler(s.m.Handler()))
	defer server.Close()
	viewer := *s
	viewer.url = server.URL
	const targets = "/v2/apps/?embed=apps.tasks"
	_, _, body = viewer.call("GET", targets, "")
	for _, want := range []string{`"scrape":"yes"`, `"tasksRunning":1`, `"ports":[3`} {
		require.Contains(t, body, want)
	}
	require.NotContains(t, body, "hidden")
	for _, path := range []string{targets + "&cmd=hidden", "/v2/apps", "/v2/groups?embed=group.apps.tasks"} {
		_, _, body = viewer.call("GET", path, "")
		require.NotContains(t, body, "/web", path)
	}
	_, _, body = s.asTenant().call("GET", targets, "")
	require.NotContains(t, body, "/web")
}
