// Package taskdir deals with the directories that tasks of other users must pass through, to reach
// their sandboxes and the slave's socket, and with what a task's runtime directory proves.
package taskdir

import (
	"errors"
	"os"
	"path/filepath"
)

// ErrUnclaimed means that a container's runtime directory exists, and that no supervisor has claimed it.
var ErrUnclaimed = errors.New("the slave stopped before it had started the task")

// AdmitTasks gives an empty directory of root, as from os.MkdirTemp, the mode of one that a node
// creates. With files in it, the mode may be all that protects them; the slave then reports a problem.
func AdmitTasks(dir string) {
	info, err := os.Lstat(dir)
	if err != nil || info.Mode() != os.ModeDir|0o700 || os.Geteuid() != 0 {
		return
	}
	if entries, err := os.ReadDir(dir); err == nil && len(entries) == 0 {
		_ = os.Chmod(dir, 0o711)
	}
}

// Closed returns the directories that keep a user with these groups out of dir, which is absolute.
// It may name one twice. It finds none outside Linux.
func Closed(dir string, uid int, groups []int) (closed []string) {
	paths := []string{dir}
	if target, err := filepath.EvalSymlinks(dir); err == nil && target != dir {
		paths = append(paths, target)
	}
	for _, path := range paths {
		for ; path != filepath.Dir(path); path = filepath.Dir(path) {
			if deniesSearch(path, uid, groups) {
				closed = append(closed, path)
			}
		}
	}
	return closed
}
