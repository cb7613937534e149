//go:build integration && linux

package silence

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	repository = os.DirFS("../../..")

	notProduct   = regexp.MustCompile(`^(examples|deploy|internal/(tests|testutil|bench|sim))/|testdata/`)
	dialsOrRuns  = regexp.MustCompile(`\b(dial\.(Context|Dialer|TLS)|httpclient\.(New|Transport)\(|(transport\.Dialer|egress\.Transport)\{|(net|tls)\.Dial|net\.DefaultResolver|mail\.NewClient|exec\.Command|credentials\.NewStore)`)
	configStruct = regexp.MustCompile(`(?ms)^type (\w*Config|Backups) struct \{\n.*?^\}`)
	pathField    = regexp.MustCompile(`(?m)^\t((?:[A-Z]\w*)?(?:Dirs?|Files?|Paths?|Folders|Hidden|Shown\w*|Place)) +(?:\[\])?(?:string|filestore\.Store)`)
)

// usesIn returns a file's name if it dials or runs a program, and its exported settings that are paths.
func usesIn(name, source string) (uses []string) {
	for line := range strings.Lines(source) {
		code, _, _ := strings.Cut(line, "// ")
		mayMatch := strings.Contains(code, "ial") || strings.Contains(code, "lient") || strings.Contains(code, "Transport") ||
			strings.Contains(code, "Resolver") || strings.Contains(code, "exec.") || strings.Contains(code, "NewStore")
		if mayMatch && dialsOrRuns.MatchString(code) {
			uses = append(uses, name)
			break
		}
	}
	if strings.Contains(name, "internal/") {
		return uses
	}

	pkg := path.Dir(name)
	if pkg == "." {
		pkg = "meros"
	}
	for _, config := range configStruct.FindAllString(source, -1) {
		for _, field := range pathField.FindAllStringSubmatch(config, -1) {
			uses = append(uses, pkg+"."+field[1])
		}
	}
	return uses
}

func scanSources(t *testing.T) (uses []string) {
	err := fs.WalkDir(repository, ".", func(name string, _ fs.DirEntry, err error) error {
		isSource := strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") && !strings.HasPrefix(name, ".")
		if err != nil || !isSource || notProduct.MatchString(name) {
			return err
		}

		source, err := fs.ReadFile(repository, name)
		uses = append(uses, usesIn(name, string(source))...)
		return err
	})
	require.NoError(t, err)
	return uses
}

func TestSources_EachDependencyHasARow(t *testing.T) {
	t.Parallel()
	uses := scanSources(t)
	var listed []string
	for _, d := range dependencies {
		listed = append(listed, d.uses...)
		assert.True(t, d.virtual != nil || d.real != nil, "nothing silences %s", d.name)
	}
	for _, others := range withoutRow {
		listed = append(listed, others...)
	}

	for _, use := range uses {
		assert.True(t, slices.Contains(listed, use), "%s may wait for something: add it to dependencies_test.go", use)
	}
	for _, use := range listed {
		assert.True(t, slices.Contains(uses, use), "%s is no longer in the source: remove it from dependencies_test.go", use)
	}
}

func TestManual_HasEachRow(t *testing.T) {
	manual, err := fs.ReadFile(repository, "docs/failures.md")
	require.NoError(t, err)
	for _, d := range dependencies {
		_, rest, found := strings.Cut(string(manual), "\n| "+d.name+" |")
		row, _, _ := strings.Cut(rest, "\n")
		assert.True(t, found, d.name)
		for _, code := range d.problems {
			assert.Contains(t, row, "`"+code+"`", d.name)
		}
	}
}
