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
	for pkg, limit := range map[string]int64{"embedder": 4_000_000, "product": 5_000_000} {
		archive := filepath.Join(t.TempDir(), pkg+".a")
		// With debug information, as users build it, whatever GOFLAGS says.
		build := exec.CommandContext(t.Context(), "go", "build", "-gcflags=-dwarf=true", "-o", archive, "./testdata/"+pkg)
		out, err := build.CombinedOutput()
		require.NoError(t, err, "%s", out)
		info, err := os.Stat(archive)
		require.NoError(t, err)
		assert.Less(t, info.Size(), limit, "bytes in the archive of testdata/%s", pkg)
	}
}
