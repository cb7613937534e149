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

// A single test file in package p, and not p_test, makes `go test ./...` compile p a second time.
func TestWhitebox_NoLargePackageIsCompiledAgainForAFewTests(t *testing.T) {
	const large = 100_000 // bytes of source; about three seconds of compiling
	needed := map[string]string{
		"framework/controller/internal/core": "the fixtures of its stored formats",
		"framework/launcher":                 "export_test.go, for the tests of guarantees",
		"framework/marathon":                 "export_test.go, for the tests of guarantees",
		"internal/core/planner":              "its unit tests, which run in the plain tier",
	}

	sources := map[string]int{}
	for _, f := range tree(t) {
		sources[f.pkg] += int(f.syntax.FileEnd - f.syntax.FileStart)
	}
	for pkg, source := range sources {
		tests := plainInternalTestBytes(t, pkg)
		wasteful := source > large && tests > 0 && tests < source/10
		if needed[pkg] == "" {
			assert.False(t, wasteful, "%q: %d bytes of tests compile %d bytes of source again: "+
				"make them external tests, or begin them with //go:build integration || whitebox", pkg, tests, source)
		}
	}
}

func plainInternalTestBytes(t *testing.T, pkg string) int {
	files, err := filepath.Glob(filepath.Join("../../..", pkg, "*_test.go"))
	require.NoError(t, err)

	size := 0
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		header := throughPackageClause.FindString(string(source))
		if laterTier.MatchString(header) {
			continue
		}
		assert.NotContains(t, header, "whitebox", "%s: .ci/run runs it only with //go:build integration || whitebox", file)
		if !strings.HasSuffix(header, "_test") {
			size += len(source)
		}
	}
	return size
}

var (
	throughPackageClause = regexp.MustCompile(`\A(?://.*\n|\n)*package \w+`)
	laterTier            = regexp.MustCompile(`(?m)^//go:build.*(integration|soak)`)
)
