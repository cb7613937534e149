package command

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestFetch_AbsolutePathIsAFile(t *testing.T) {
	t.Parallel()
	allowed, other := openFolder(t), openFolder(t)
	for _, dir := range []string{allowed, other} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "note #1"), nil, 0o644))
	}
	c := startCluster(t, 1, 0)
	startNode(t, c.dir, "slave", "slave", "--listen", reservePorts(t, 1)[0], "--master", c.seeds, "--work-dir", filepath.Join(c.dir, "slave"),
		"--resources", "cpus:1;mem:512;disk:512", "--fetch-files", allowed)
	_, jobs := c.serve("chronos")
	_, apps := c.serve("marathon")

	apps.gets(t, 201, http.MethodPost, "/v2/apps", `{"id":"/a","cmd":"true","instances":0,"uris":["`+allowed+`/note #1"]}`)
	for outcome, dir := range map[string]string{"SUCCESS": allowed, "FAILURE": other} {
		jobs.gets(t, 204, http.MethodPost, "/v1/scheduler/iso8601",
			fmt.Sprintf(`{"name":%q,"command":"cat 'note #1'","retries":0,"fetch":[{"uri":"%s/note #1"}]}`, outcome, dir))
		testenv.Eventually(t, "the run ends in "+outcome, func() bool {
			_, history := jobs.call(http.MethodGet, "/v1/scheduler/history/"+outcome, "")
			return strings.Contains(history, `"status":"`+outcome)
		})
	}
}
