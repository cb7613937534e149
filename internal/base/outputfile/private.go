package outputfile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// privateDirs maps the directories of which a task may have its own to their names in its sandbox.
var privateDirs = map[string]string{"/tmp": ".meros-tmp", "/var/tmp": ".meros-var-tmp"}

// PrivateShm is the source of the mount at a task's own /dev/shm, which tells it from the host's.
const PrivateShm = "meros-shm"

// CheckLasting refuses an open file in one of the task's private temporary directories, in its private
// /dev/shm, or in the root file system of its image, where nobody would find it. A directory that the
// slave shares, or a volume below it, is accepted.
func CheckLasting(file *os.File, inImage bool) error {
	path, err := realPath(file.Name())
	if err != nil {
		return nil // as for /dev/stdout, which may lead to a pipe
	}

	if inImage && isOnRootMount(file) {
		return fmt.Errorf("the output file %s would be lost with the container of the job's image; put it on a volume", path)
	}

	if strings.HasPrefix(path, "/dev/shm/") && isOnPrivateShm(file) {
		return lostWith(path, "/dev/shm")
	}

	open, _ := file.Stat() // SameFile is false for nil
	for dir, inSandbox := range privateDirs {
		rest, isBelow := strings.CutPrefix(path, dir+"/")
		if !isBelow {
			continue
		}
		if private, _ := os.Stat(filepath.Join(os.Getenv("MESOS_SANDBOX"), inSandbox, rest)); os.SameFile(open, private) {
			return lostWith(path, dir)
		}
	}
	return nil
}

func lostWith(path, dir string) error {
	return fmt.Errorf("the output file %s would be lost, because each task has its own %s; use a shared file system", path, dir)
}

func realPath(name string) (string, error) {
	if !filepath.IsAbs(name) {
		here, err := os.Getwd()
		if err != nil {
			return "", err
		}
		name = here + "/" + name // Join would drop a .. after a link
	}
	return filepath.EvalSymlinks(name)
}
