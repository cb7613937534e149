package node_test

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The manual has one row for each code in the source, and no others.
func TestProblems_ManualHasEveryCode(t *testing.T) {
	reported, code := map[string]bool{}, regexp.MustCompile(`(?:\bCode:|[cC]ode\w* +=) +"([a-z0-9-]+)"`)
	require.NoError(t, fs.WalkDir(os.DirFS(repository), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "examples") {
			return err
		}
		source, err := os.ReadFile(repository + path)
		if text := string(source); strings.Contains(text, "offer.Problem") {
			for _, m := range code.FindAllStringSubmatch(text, -1) {
				reported[m[1]] = true
			}
		}
		return err
	}))
	page, err := os.ReadFile(repository + "docs/problems.md")
	require.NoError(t, err)
	_, tables, _ := strings.Cut(string(page), "| code |")
	var documented []string
	for _, m := range regexp.MustCompile("(?m)^\\| `([a-z0-9-]+)` \\| .+ \\| .+ \\|$").FindAllStringSubmatch(tables, -1) {
		documented = append(documented, m[1])
	}
	slices.Sort(documented)
	require.Equal(t, slices.Sorted(maps.Keys(reported)), documented)
}

func TestProblems_AlertRules(t *testing.T) {
	testenv.Programs(t, "promtool")
	for file, verb := range map[string]string{"alerts.yaml": "check", "alerts_test.yaml": "test", "launcher_alerts.yaml": "check",
		"launcher_alerts_test.yaml": "test"} {
		out, err := exec.CommandContext(t.Context(), "promtool", verb, "rules", repository+"deploy/prometheus/"+file).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
}
