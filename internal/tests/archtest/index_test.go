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

// Maintainers find rules through a package's index, so it must name exactly the package's files.
func TestIndexesNameEveryFile(t *testing.T) {
	entry := regexp.MustCompile("(?m)^(?://   )?- `?([\\w*]+\\.go)`?: ")
	for _, pkg := range []string{
		"election/raft", "framework/chronos/internal/chronoscore", "framework/internal/launchercore", "framework/marathon/internal/marathoncore",
		"internal/core/frameworkcore", "internal/core/mastercore", "internal/core/planner", "internal/core/registry",
		"internal/core/slavecore", "internal/host/founding", "internal/host/supervisor", "master", "master/internal/credentials", "offer/allocator", "slave",
	} {
		dir := filepath.Join("../../..", pkg)
		index := "FILES.md" // a public package's comment is for its users
		if _, err := os.Stat(filepath.Join(dir, index)); err != nil {
			index = "doc.go"
		}
		doc, err := os.ReadFile(filepath.Join(dir, index))
		require.NoError(t, err)
		indexed := map[string]bool{"doc.go": true}
		for _, m := range entry.FindAllStringSubmatch(string(doc), -1) {
			paths, err := filepath.Glob(filepath.Join(dir, m[1]))
			require.NoError(t, err)
			assert.NotEmpty(t, paths, "%s/%s has an entry for %s, which does not exist", pkg, index, m[1])
			for _, path := range paths {
				indexed[filepath.Base(path)] = true
			}
		}
		files, err := os.ReadDir(dir)
		require.NoError(t, err)
		for _, f := range files {
			if name := f.Name(); strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
				assert.True(t, indexed[name], "%s/%s has no entry for %s", pkg, index, name)
			}
		}
	}
}
