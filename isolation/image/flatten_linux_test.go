package image

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The file is not executable in the image: an entrypoint often begins with chmod +x.
func TestFlatten_ProgramRunsAtOnce(t *testing.T) {
	layer := archive("program " + strings.Repeat("x", 256<<10))
	layout := layoutOf(t, map[string]*made{"latest": makeImage(nil, layer)})
	u, err := newStore(t, nil).Get(t.Context(), "c", "layout:"+layout)
	require.NoError(t, err)

	testenv.RunsAtOnce(t, func() string {
		root := t.TempDir()
		require.NoError(t, flatten(t.Context(), u, root, nil))
		program := filepath.Join(root, "program")
		require.NoError(t, os.Chmod(program, 0o755))
		return program
	})
}
