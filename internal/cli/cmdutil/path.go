package cmdutil

import (
	"os"
	"path/filepath"
	"strings"
)

// AbsolutePath is filepath.Abs, except that ".." after a link leads where the kernel would go. Other
// links stay, because the slaves may have other targets for them.
func AbsolutePath(name string) (string, error) {
	const separator = string(filepath.Separator)
	const parent = separator + ".." + separator
	if !filepath.IsAbs(name) {
		here, err := os.Getwd()
		if err != nil {
			return "", err
		}
		name = here + separator + name
	}
	at := strings.LastIndex(name+separator, parent)
	if at < 0 {
		return filepath.Clean(name), nil
	}

	head, tail := name[:at+len(parent)-1], name[at+len(parent)-1:]
	physical, err := filepath.EvalSymlinks(head)
	logical, _ := filepath.EvalSymlinks(filepath.Clean(head))
	if err != nil || physical == logical { // an error means that only the slaves have it
		return filepath.Clean(name), nil
	}
	return filepath.Join(physical, tail), nil
}

// PathIn is AbsolutePath for a name that may be relative to an absolute directory.
func PathIn(directory, name string) string {
	if !filepath.IsAbs(name) {
		name = directory + string(filepath.Separator) + name
	}
	resolved, _ := AbsolutePath(name) // only a relative name can fail
	return resolved
}
