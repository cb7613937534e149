package node_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A user's package does not compile the library's generic types again. If this fails, `go tool nm`
// on the archive names them; see "Compile time" in docs/architecture.md.
func TestImporterCompilesLittle(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	archiveSize := func(pkg, tags string) int {
		archive := filepath.Join(t.TempDir(), pkg+".a")
		// With debug information, as users build it, whatever GOFLAGS says.
		build := exec.CommandContext(t.Context(), "go", "build", "-tags="+tags, "-gcflags=-dwarf=true", "-o", archive, "./testdata/"+pkg)
		out, err := build.CombinedOutput()
		require.NoError(t, err, "%s", out)
		info, err := os.Stat(archive)
		require.NoError(t, err)
		return int(info.Size())
	}
	const productLimit = 5_000_000
	assert.Less(t, archiveSize("embedder", ""), 4_000_000)
	assert.Less(t, archiveSize("tester", ""), 1_500_000)
	assert.Less(t, archiveSize("product", ""), productLimit)
	assert.Greater(t, archiveSize("product", "planted"), productLimit, "the limit catches one reachable core")
}
