package mountns

import (
	"path/filepath"
	"strings"
)

// CgroupMounts is where programs look for their cgroups.
const CgroupMounts = "/sys/fs/cgroup"

// Below reports whether a path lies in a folder.
func Below(folder, path string) bool {
	return folder == "/" && path != "/" || strings.HasPrefix(path, folder+"/")
}

// RealPath resolves the links in as much of an absolute path as exists.
func RealPath(path string) string {
	for at := path; len(at) > 1 && filepath.IsAbs(at); at = filepath.Dir(at) {
		if real, err := filepath.EvalSymlinks(at); err == nil {
			return filepath.Join(real, path[len(at):])
		}
	}
	return path
}
