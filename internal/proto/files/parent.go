package files

import (
	"os"
	"path"
	"syscall"
)

// CreateFlags open a new file. O_NONBLOCK has no effect on a regular file, but without it package os
// makes four system calls to set and clear it.
const CreateFlags = os.O_WRONLY | os.O_CREATE | os.O_EXCL | syscall.O_NONBLOCK

// A parentCache keeps the directory of the last path open, because os.Root opens and closes every
// directory of a path in each call.
type parentCache struct {
	root   *os.Root
	path   string
	dir    *os.Root // nil if path could not be opened
	opened *os.File // dir as a file, once that was needed
}

// locate returns a root and a name in it that stand for a path. They are valid until the next call. If
// the directory does not open, they are the whole root and path, whose use reports the reason.
func (c *parentCache) locate(name string) (*os.Root, string) {
	parent, base := path.Split(name)
	if parent != c.path || c.dir == nil {
		c.close()
		c.path = parent
		// The dot makes parent open as a directory only. A named pipe in its place would block.
		c.dir, _ = c.root.OpenRoot(parent + ".")
	}
	if c.dir == nil {
		return c.root, name
	}
	return c.dir, base
}

func (c *parentCache) close() {
	if c.opened != nil {
		_ = c.opened.Close()
		c.opened = nil
	}
	if c.dir != nil {
		_ = c.dir.Close()
		c.dir = nil
	}
}
