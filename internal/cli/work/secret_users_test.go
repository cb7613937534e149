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
			for path, answer := range map[string]string{"marathon/ping": `{}`, "marathon/v2/apps": `{}`, "marathon/v2/pods": `[]`,
				"chronos/ping": `{}`, "chronos/v1/scheduler/jobs": `[]`} {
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
			if c.serving != "" {
				require.Equal(t, []string{"order", "schedule nightly"}, users["db"])
			}
		})
	}
}
