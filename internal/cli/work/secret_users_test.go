package work

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
)

func TestSecretUsers_AsksEveryLauncher(t *testing.T) {
	t.Setenv("MEROS_CONFIG", filepath.Join(t.TempDir(), "none"))
	listing := func(name string, connected bool) string {
		return fmt.Sprintf(`{"frameworks":[{"name":%q,"connected":%t,"labels":[{"key":"meros.jobs-api"}]}]}`, name, connected)
	}
	for name, c := range map[string]struct {
		frameworks string // the masters' list
		status     int    // in its place
		serving    string // the launcher that answers
		unanswered string
	}{
		"Program":      {frameworks: listing("words", true), serving: "words"},
		"NoLauncher":   {frameworks: `{}`},
		"HiddenQueue":  {frameworks: `{}`, serving: "meros-batch"},
		"Forbidden":    {status: http.StatusForbidden, serving: "meros-batch"},
		"Silent":       {frameworks: listing("words", true), unanswered: "ask words: "},
		"Disconnected": {frameworks: listing("words", false), unanswered: "ask words: it is not connected"},
		"NoList":       {status: http.StatusInternalServerError, unanswered: "ask the masters: "},
	} {
		t.Run(name, func(t *testing.T) {
			service := "/service/" + c.serving
			answers := map[string]string{
				"/frameworks":            c.frameworks,
				service + "/ping":        `{}`,
				service + "/v1/counts":   `{"counts":[{"name":"order","secrets":["db"]}]}`,
				service + "/v1/periodic": `{"periodic":[{"name":"nightly","secrets":["db"]}]}`,
			}
			for path, answer := range map[string]string{"marathon/ping": `{}`, "marathon/v2/pods": `[]`,
				"marathon/v2/apps": `{"apps":[{"id":"/web","secrets":{"a":{"source":"store:kept"}},
					"tasks":[{"version":"1","outdated":true},{"version":"2"}]}]}`,
				"marathon/v2/apps/web/versions/1":  `{"secrets":{"a":{"source":"store:kept"},"b":{"source":"store:old"}}}`,
				"marathon/v2/pods/::status":        `[{"id":"/pod","instances":[{"specReference":"/v2/pods/pod::versions/1","outdated":true}]}]`,
				"marathon/v2/pods/pod::versions/1": `{"secrets":{"b":{"source":"store:old"}}}`,
				"chronos/ping":                     `{}`, "chronos/v1/scheduler/jobs": `[]`} {
				answers["/service/"+path] = answer
			}
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch answer, known := answers[r.URL.Path]; {
				case r.URL.Path == "/frameworks" && c.status != 0:
					w.WriteHeader(c.status)
				case known:
					fmt.Fprint(w, answer)
				case strings.Contains(r.URL.Path, "/service"):
					http.NotFound(w, r)
				default:
					fmt.Fprint(w, `{}`)
				}
			}))
			defer server.Close()

			var users map[string][]string
			var unanswered error
			cmd := cmdutil.ClientCommand("secret", "", func(cmd *cobra.Command, masters *client.Client, _ []string) error {
				users, unanswered = SecretUsers(cmd, masters)
				return nil
			})
			cmd.SetArgs([]string{"--master", server.URL})
			require.NoError(t, cmd.ExecuteContext(t.Context()))

			if c.unanswered != "" {
				require.ErrorContains(t, unanswered, c.unanswered)
				return
			}
			require.NoError(t, unanswered)
			require.Equal(t, []string{"/web", "/pod"}, users["old"], "outdated instances use it")
			require.Equal(t, []string{"/web"}, users["kept"])
			if c.serving != "" {
				require.Equal(t, []string{"order", "schedule nightly"}, users["db"])
			}
		})
	}
}
