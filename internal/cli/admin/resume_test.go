package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// Without a terminal, only --yes confirms that work ends.
func TestResume_NeedsConfirmationToEndWork(t *testing.T) {
	t.Parallel()
	const report = `{"on_hold":true,"missing_count":1,"missing_slaves":[{"id":"s-2","hostname":"b","had_volumes":true}],
		"frameworks":[{"id":"f-1","name":"web","connected":true,"starts":["service /a starts instances: 2"]},{"id":"f-2","name":"batch"},
			{"id":"f-4","name":"bills","connected":true,"unreported":true}],
		"ending_count":1,"endings":[{"framework":"f-2","task":"t\u001b1","slave":"s-1","cause":"its framework asked for it"}]}`
	var asked atomic.Int32
	master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call struct {
			Force     bool
			Framework string `json:"framework_id"`
		}
		switch {
		case r.URL.Path == "/hold" && asked.Add(1) == 1:
			fmt.Fprint(w, `{"on_hold":true,"settling":true}`)
		case r.URL.Path == "/hold":
			fmt.Fprint(w, report)
		case r.Method == http.MethodGet:
			fmt.Fprint(w, `{"frameworks":[{"id":"f-1","name":"web"},{"id":"f-3","name":"resumed"}]}`)
		case json.NewDecoder(r.Body).Decode(&call) == nil && (call.Force || call.Framework == "f-1"):
			fmt.Fprint(w, `{}`)
		default:
			http.Error(w, `{"error":"no","reason":"REASON_CONDITION_FAILED"}`, http.StatusConflict)
		}
	}))
	defer master.Close()
	run := func(args ...string) (string, error) {
		var out strings.Builder
		cmd := newResume()
		cmd.SilenceUsage = true
		cmd.SetArgs(append(args, "--master", master.URL))
		cmd.SetIn(strings.NewReader(""))
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		err := cmd.ExecuteContext(t.Context())
		return out.String(), err
	}
	out, err := run()
	require.ErrorContains(t, err, "run: meros resume --yes")
	require.Contains(t, out, "slave s-2 (b), which has volumes")
	require.Contains(t, out, "framework f-2 (batch), so its work is not known")
	require.Contains(t, out, "web: service /a starts instances: 2")
	require.Contains(t, out, "of f-2 on s-1: its framework asked for it")
	require.Regexp(t, "Would start: +bills: unknown, because it has announced nothing", out)
	require.Regexp(t, "Would end: +bills: unknown, .*\n +unknown work, because missing slaves", out)
	require.NotContains(t, out, "\x1b")

	out, err = run("--yes")
	require.NoError(t, err)
	require.Contains(t, out, "the cluster is resumed")

	out, err = run("web")
	require.NoError(t, err)
	require.Contains(t, out, "framework f-1 is resumed")
	require.NotContains(t, out, "f-2")

	out, err = run("resumed")
	require.NoError(t, err)
	require.Equal(t, "framework f-3 is not on hold\n", out)
}
