package slurm

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCommands_ResolvePathsAsTheKernelDoes(t *testing.T) {
	f := startFake(t)
	root, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(root+"/scratch/ann/run1", 0o755))
	require.NoError(t, os.Mkdir(root+"/home", 0o755))
	require.NoError(t, os.Symlink(root+"/scratch/ann/run1", root+"/home/work"))

	for here, chdir := range map[string]string{"/home/work": "../data", "/home": "work/../data", "/scratch": root + "/home/work/../data"} {
		t.Chdir(root + here)
		task, _ := f.submit(t, "-D "+chdir, emptyScript)
		assert.Equal(t, root+"/scratch/ann/data", task.Process.Directory, chdir)
		c, _, _ := runWith("", "srun -D "+chdir+" true")
		assert.Contains(t, c.instead, "--chdir="+root+"/scratch/ann/data", chdir)
	}

	// The link may be moved while the job waits. One in an absolute name stays, because the slaves
	// may have the link, but not its target.
	t.Chdir(root + "/home/work")
	require.NoError(t, os.Mkdir("sub", 0o755))
	for options, want := range map[string]string{"": "/scratch/ann/run1", "-D sub": "/scratch/ann/run1/sub", "-D " + root + "/home/work": "/home/work"} {
		task, _ := f.submit(t, options, emptyScript)
		assert.Equal(t, root+want, task.Process.Directory, options)
		c, _, _ := runWith("", "srun "+options+" true")
		assert.Contains(t, c.instead, "--chdir="+root+want, options)
	}
}
