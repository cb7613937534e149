package unpack

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
)

// An openDir is a directory above the latest entry. An os.Root opens every part of a path for each
// call, so the tree keeps these open, at most maxDepth of them. No entry can replace a directory.
type openDir struct {
	name string
	root *os.Root
}

// parent makes the directories above name. It returns the last one, as enter does, and name's base.
func (t *tree) parent(name string) (dir *os.Root, base string, err error) {
	dir, err = t.enter(path.Dir(name), true)
	return dir, path.Base(name), err
}

// enter returns a directory, after checking that neither it nor any above it is a link. The result
// stays open until the next call.
func (t *tree) enter(name string, create bool) (*os.Root, error) {
	if name == "." {
		return t.root, nil
	}
	depth := strings.Count(name, "/")
	if depth < len(t.open) && t.open[depth].name == name {
		return t.open[depth].root, nil
	}
	above, err := t.enter(path.Dir(name), create)
	if err != nil {
		return nil, err
	}

	base := path.Base(name)
	st, err := above.Lstat(base)
	switch {
	case errors.Is(err, fs.ErrNotExist) && create:
		if err := t.folder(); err != nil {
			return nil, err
		}
		if err := above.Mkdir(base, 0o755); err != nil {
			return nil, plain(err)
		}
	case err != nil:
		return nil, plain(err)
	case !st.IsDir():
		return nil, fmt.Errorf("lies below %s, which is not a directory but %s", shown(name), kind(st.Mode()))
	}

	dir, err := above.OpenRoot(base)
	if err != nil {
		return nil, plain(err)
	}
	t.closeFrom(depth)
	t.open = append(t.open, openDir{name, dir})
	return dir, nil
}

func (t *tree) closeFrom(depth int) {
	for _, d := range t.open[depth:] {
		_ = d.root.Close()
	}
	t.open = t.open[:depth]
}

// close leaves the caller's root open.
func (t *tree) close() { t.closeFrom(0) }
