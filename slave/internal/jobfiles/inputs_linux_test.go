package jobfiles

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestInputs_ProgramRunsAtOnce(t *testing.T) {
	r := newInputRig(t)
	program := r.store(files.KindFile, strings.Repeat("x", 256<<10))
	tree := r.tree(files.Entry{Path: "program", Mode: 0o644, Ref: program})
	testenv.RunsAtOnce(t, func() string {
		sandbox, err := r.provide(tree)
		require.NoError(t, err)
		require.NoError(t, os.Chmod(sandbox+"/program", 0o755))
		return sandbox + "/program"
	})
}
