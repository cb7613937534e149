package archtest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Each guarantee of the README has a test that plain `go test` runs. The check reads the test's
// own body and build tag, so it misses a skip inside a helper.
func TestGuaranteesHavePlainTests(t *testing.T) {
	row := regexp.MustCompile("(?m)^\\|(.*)\\|(.*)\\| `(.*)` \\|$")
	named := regexp.MustCompile("`(Test\\w+)`( \\(integration\\))?")
	held := map[string]bool{}
	guarantee := ""
	for _, cells := range row.FindAllStringSubmatch(section(t, "docs/architecture.md", "Guarantees and their tests"), -1) {
		if first := strings.TrimSpace(cells[1]); first != "" {
			guarantee = first
		}
		pkg, _, _ := strings.Cut(cells[3], "/testdata")
		for _, test := range named.FindAllStringSubmatch(cells[2], -1) {
			plain := isPlainTest(t, pkg, test[1])
			if test[2] == "" {
				assert.True(t, plain, "%s in %s has left the plain tier", test[1], pkg)
				held[guarantee] = true
			}
		}
	}
	promised := regexp.MustCompile(`(?m)^- \*\*(.*?)\.?\*\*`).FindAllStringSubmatch(section(t, "README.md", "Guarantees"), -1)
	require.NotEmpty(t, promised)
	for _, promise := range promised {
		assert.True(t, held[promise[1]], "docs/architecture.md names no plain test for %q", promise[1])
	}
}

func section(t *testing.T, page, heading string) string {
	text, err := os.ReadFile(filepath.Join("../../..", page))
	require.NoError(t, err)
	_, rest, found := strings.Cut(string(text), "\n## "+heading+"\n")
	require.True(t, found, "%s has no section %q", page, heading)
	body, _, _ := strings.Cut(rest, "\n## ")
	return body
}

// isPlainTest fails if the package has no such test.
func isPlainTest(t *testing.T, pkg, name string) bool {
	tagged := regexp.MustCompile(`(?m)^//go:build.*(integration|soak)`)
	marked := regexp.MustCompile(`testenv\.(Integration|Root|Programs|Require)\(`)
	files, err := filepath.Glob(filepath.Join("../../..", pkg, "*_test.go"))
	require.NoError(t, err)
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		if _, rest, found := strings.Cut(string(source), "\nfunc "+name+"("); found {
			body, _, _ := strings.Cut(rest, "\n}\n")
			return !tagged.Match(source) && !marked.MatchString(body)
		}
	}
	t.Errorf("%s has no %s", pkg, name)
	return false
}
