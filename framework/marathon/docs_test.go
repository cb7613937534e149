package marathon_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestEveryCommandOfTheDocumentationRuns(t *testing.T) {
	testenv.Programs(t, "curl")
	page, err := os.ReadFile("../../docs/marathon.md")
	require.NoError(t, err)
	s := open(t)
	n := 0
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		for line := range strings.Lines(block[1]) {
			line = strings.ReplaceAll(line, "localhost:8080", strings.TrimPrefix(s.url, "http://"))
			if strings.Contains(line, "DELETE") { // it is not forced
				s.until("/v2/apps/shop/web", `"deployments":[]`)
			}
			out, err := exec.Command("sh", "-c", line).CombinedOutput()
			require.NoError(t, err, "%s%s", line, out)
			n++
		}
	}
	require.Greater(t, n, 5)
	s.until("/v2/tasks", `{"tasks":[]}`)
}
