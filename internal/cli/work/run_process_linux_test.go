package work

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestSubmit_ResolvesPathsFromALinkedDirectory(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(root+"/100%/run1", 0o755))
	require.NoError(t, os.Symlink(root+"/100%/run1", root+"/work"))
	t.Chdir(root + "/work")

	directory, err := absolutePath("../data")
	require.NoError(t, err)
	require.Equal(t, root+"/100%/data", directory)

	spec := launcher.Task{Task: offer.Task{Resources: resource.Must("cpus:1;mem:32"), Command: &offer.Command{Value: "true"}}}
	require.NoError(t, (&submitProcessFlags{stdout: "../%j.out", stderr: "%j.err"}).apply(&spec))
	require.Equal(t, root+"/100%%/%j.out", spec.Process.Stdout)
	require.Equal(t, root+"/work/%j.err", spec.Process.Stderr)
}
