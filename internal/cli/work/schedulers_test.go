package work

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
)

// Marathons and Chronoses are found by their labels, whatever their names.
func TestSchedulers_OfAnyName(t *testing.T) {
	t.Setenv("MEROS_CONFIG", filepath.Join(t.TempDir(), "none"))
	const apps = `{"apps":[{"id":"/web","secrets":{"a":{"source":"store:db"}},"tasks":[{"version":"1","outdated":true}]}]}`
	for _, connected := range []bool{true, false} {
		answers := map[string]string{
			"/frameworks": fmt.Sprintf(`{"frameworks":[{"name":"marathon-like","connected":false},
				{"name":"marathon","connected":true,"labels":[{"key":"meros.marathon-api"}]},
				{"name":"m3","connected":%t,"labels":[{"key":"meros.marathon-api"}]},
				{"name":"private","connected":true,"roles":["team"],"labels":[{"key":"meros.chronos-api"}]},
				{"name":"cron","connected":true,"labels":[{"key":"meros.chronos-api"}]}]}`, connected),
			"/service/private/ping":              `{}`,
			"/service/private/v1/scheduler/jobs": `[{"name":"own"}]`,
			"/service/cron/ping":                 `{}`,
			"/service/cron/v1/scheduler/jobs":    `[{"name":"export","secrets":[{"name":"db"}]}]`,
		}
		for _, name := range []string{"marathon", "m3"} {
			for path, answer := range map[string]string{"/ping": `{}`, "/v2/apps": apps, "/v2/pods": `[]`, "/v2/pods/::status": `[]`,
				"/v2/apps/web/versions/1": `{"secrets":{"a":{"source":"store:db"},"b":{"source":"store:old"}}}`,
				"/v2/queue":               `{}`, "/v2/deployments": `[]`} {
				answers["/service/"+name+path] = answer
			}
		}
		if !connected {
			delete(answers, "/service/m3/ping")
		}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch answer, known := answers[r.URL.Path]; {
			case known:
				fmt.Fprint(w, answer)
			case strings.Contains(r.URL.Path, "/service"):
				http.NotFound(w, r)
			default:
				fmt.Fprint(w, `{}`)
			}
		}))
		t.Cleanup(server.Close)

		cmd := CatalogCommand("add", "", func(cmd *cobra.Command, masters *client.Client, catalog Catalog, _ []string) error {
			users, unanswered := SecretUsers(cmd, masters)
			items, err := catalog.Definitions(nil, func(roles []string) bool { return slices.Contains(roles, "team") })
			if !connected {
				assert.ErrorContains(t, unanswered, "ask m3: it is not connected")
				assert.ErrorContains(t, err, "ask m3: it is not connected")
				return nil
			}

			assert.NoError(t, unanswered)
			assert.Equal(t, []string{"/web", "/web in m3", "export in cron"}, users["db"])
			assert.Equal(t, []string{"/web", "/web in m3"}, users["old"])
			var names []string
			for _, item := range items {
				names = append(names, item.Describe())
			}
			assert.Equal(t, []string{"app /web", "app /web in m3", "job export in cron"}, names)
			return err
		})
		cmd.SetArgs([]string{"--master", server.URL})
		require.NoError(t, cmd.ExecuteContext(t.Context()))
	}
}
