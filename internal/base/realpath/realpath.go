// Package realpath resolves symbolic links in a path that must stay in a directory.
package realpath

import "path/filepath"

// Rel returns the path relative to dir, with the links in both resolved. So it accepts a link that is
// absolute, or that leaves dir and returns. It reports false if the path is missing or ends outside.
//
// The links may change at any time. Open the result in a way that cannot leave dir, as os.Root does.
func Rel(dir, path string) (string, bool) {
	dir, dirErr := filepath.EvalSymlinks(dir)
	path, pathErr := filepath.EvalSymlinks(path)
	if dirErr != nil || pathErr != nil {
		return "", false
	}
	rest, err := filepath.Rel(dir, path)
	return rest, err == nil && filepath.IsLocal(rest)
}
