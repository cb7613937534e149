package chronos_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestEveryCommandOfTheDocumentationRuns(t *testing.T) {
	testenv.Programs(t, "curl")
	page, err := os.ReadFile("../../docs/chronos.md")
	require.NoError(t, err)
	x := startSite(t, chronos.Config{})
	n := 0
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		for line := range strings.Lines(block[1]) {
			line = strings.ReplaceAll(line, "localhost:4400", strings.TrimPrefix(x.url, "http://"))
			out, err := exec.Command("sh", "-c", line).CombinedOutput()
			require.NoError(t, err, "%s%s", line, out)
			n++
		}
	}
	require.Greater(t, n, 5)
	x.until(func() bool { return x.job("backup").SuccessCount == 1 })
}
