package gpu

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
)

func TestIsolatorOpensStoredAssignments(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/v1")))
	i := newIsolator(t, dir)
	require.NoError(t, i.Recover(t.Context(), []isolation.Recovered{{Spec: specOf("second", 2)}}))
	requireGPUs(t, i, "second", 2, "b,c")
	requireGPUs(t, i, "new", 1, "a")
}
