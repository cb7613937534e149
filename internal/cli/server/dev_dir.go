package server

import (
	"os"
	"path/filepath"

	"github.com/meros-project/meros"
)

// makeDevDir creates the temporary work directory of meros dev. It moves from tmp to varTmp if tmp is
// in memory, as on Debian 13: the files of tasks would count against their memory limits there.
func makeDevDir(tmp, varTmp string) (string, error) {
	const pattern = "meros-dev-"
	dir, err := meros.TempDir(pattern)
	if err != nil || filepath.Dir(dir) != tmp || !isInMemory(dir) {
		return dir, err
	}

	onDisk, err := os.MkdirTemp(varTmp, pattern)
	if err != nil {
		return dir, nil // memory is better than nothing
	}
	_ = os.Remove(dir)
	return onDisk, os.Chmod(onDisk, 0o711)
}
