package unpack

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
)

// maxLinks bounds the symbolic links on the way to an entry, as Linux does.
const maxLinks = 40

// resolve returns a clean name without the symbolic links above it, if Options.FollowLinks allows
// them. It only computes a name: enter still refuses every link.
func (t *tree) resolve(name string) (string, error) {
	if !t.o.FollowLinks {
		return name, nil
	}
	if _, err := t.enter(path.Dir(name), false); err == nil || errors.Is(err, fs.ErrNotExist) {
		return name, nil
	}

	dir, links := "/", 0 // dir is absolute, so that ".." stops at the top
	for rest := path.Dir(name); rest != ""; {
		var part string
		part, rest, _ = strings.Cut(rest, "/")
		next := path.Join(dir, part)
		target, err := t.root.Readlink("." + next)
		if err != nil { // no link, or nothing yet
			dir = next
			continue
		}

		if links++; links > maxLinks {
			return "", fmt.Errorf("lies below more than %d links, the most that is allowed", maxLinks)
		}
		if path.IsAbs(target) {
			dir = "/"
		}
		rest = target + "/" + rest
	}
	return t.clean(path.Join(dir, path.Base(name))[1:])
}

// enterReplacing is enter for a directory's own entry, which with Options.FollowLinks replaces a
// link or a file of that name.
func (t *tree) enterReplacing(name string) (*os.Root, error) {
	dir, err := t.enter(name, true)
	if err == nil || !t.o.FollowLinks {
		return dir, err
	}
	if above, base, bad := t.parent(name); bad != nil || removeFile(above, base) != nil {
		return nil, err
	}
	return t.enter(name, true)
}
