package work

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
)

func TestCommands_LeadToAProgramsLauncher(t *testing.T) {
	t.Setenv("MEROS_CONFIG", filepath.Join(t.TempDir(), "none"))
	result := `"` + strings.Repeat("x", 100_000) + `"`
	ref := fmt.Sprintf("meros-file:v-%016d-%x-%d-%032d", 0, sha256.Sum256([]byte(result)), len(result), 0)
	large, err := json.Marshal(job.Job{ID: "large", State: job.Succeeded, Result: job.Data(ref)})
	require.NoError(t, err)
	const launcher = `"connected":true,"labels":[{"key":"meros.jobs-api"}]`
	answers := map[string]string{
		"/frameworks":                       `{"frameworks":[{"name":"words",` + launcher + `},{"name":"meros-batch",` + launcher + `}]}`,
		"/queue":                            `{"demands":[{"framework_name":"words"},{"framework_name":"words"},{"framework_name":"marathon"}]}`,
		"/filestore/" + ref:                 result,
		"/service/words/ping":               `{}`,
		"/service/words/v1/jobs/large":      string(large),
		"/service/words/v1/jobs/stuck":      `{"id":"stuck","state":"suspended","reason":"wait"}`,
		"/service/words/v1/jobs/stuck/skip": `{}`,
		"/service/words/v1/jobs/n20":        `{"id":"n20","state":"waiting","why":"it lacks cpus:1"}`,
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
	defer server.Close()
	run := func(cmd *cobra.Command, args ...string) string {
		var out strings.Builder
		cmd.SetArgs(append(args, "--master", server.URL))
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		err := cmd.ExecuteContext(t.Context())
		return fmt.Sprint(out.String(), "error: ", err)
	}
	t.Run("Queue", func(t *testing.T) {
		out := run(newQueue())
		require.Contains(t, out, "meros batch --state waiting,blocked --launcher words\n")
		require.Equal(t, 1, strings.Count(out, "meros batch"), out)
	})
	t.Run("Explain", func(t *testing.T) {
		require.Contains(t, run(newExplain(), "n20"), `choose one of ["words"] with --launcher`)
		require.Contains(t, run(newExplain(), "n20", "--launcher", "words"), "it lacks cpus:1")
		require.NotContains(t, run(newExplain(), "n21", "--launcher", "words"), "not searched")
	})
	t.Run("Stranded", func(t *testing.T) {
		require.Contains(t, run(newBatch(), "show", "stuck", "--launcher", "words"), "run: meros batch skip stuck --launcher words\n")
		require.Contains(t, run(newBatch(), "skip", "stuck", "--launcher", "words"), "job stuck is queued again")
	})
	t.Run("StoredResult", func(t *testing.T) {
		require.Contains(t, run(newBatch(), "show", "large", "--launcher", "words"), "meros fetch large --launcher words")
		dir := t.TempDir()
		require.Contains(t, run(newFetch(), "large", dir, "--launcher", "words"), "error: <nil>")
		saved, err := os.ReadFile(filepath.Join(dir, "result.json"))
		require.NoError(t, err)
		require.Equal(t, result, string(saved))
	})
}
