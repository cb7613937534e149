package slurm

import (
	"os"
	"path/filepath"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

// absolutePath resolves a name against the real working directory, as Slurm does. The shell's $PWD may
// lead through a link that is moved while the job waits. Links in the name itself stay.
func absolutePath(name string) (string, error) {
	if filepath.IsAbs(name) {
		return cmdutil.AbsolutePath(name)
	}
	here, err := os.Getwd()
	if err == nil {
		here, err = filepath.EvalSymlinks(here)
	}
	if err != nil {
		return "", err
	}
	return cmdutil.PathIn(here, name), nil
}
