package meros

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/base/taskdir"
	"github.com/meros-project/meros/internal/host/founding"
)

// A directory is Config.Dir, or its temporary stand-in, while a node holds it.
type directory struct {
	path string
	lock *os.File // nil for a temporary directory
}

// lockWait covers a killed node whose forked child still shares the lock until it executes its program.
const lockWait = 500 * time.Millisecond

func openDir(c Config) (directory, error) {
	if !c.needsDir() && c.Dir == "" {
		return directory{}, nil
	}
	if c.Dir == "" {
		path, err := TempDir("meros-")
		return directory{path: path}, err
	}
	if !c.NoSlave && c.Slave.WorkDir == "" {
		taskdir.AdmitTasks(c.Dir)
	}
	f, err := lockDir(c.Dir)
	switch {
	case errors.Is(err, osfile.ErrLocked):
		return directory{}, fmt.Errorf("meros: Config.Dir %s is in use by another node: stop that node, or give each node its own directory", c.Dir)
	case err != nil:
		return directory{}, fmt.Errorf("meros: Config.Dir: %w", err)
	}
	return directory{path: c.Dir, lock: f}, nil
}

func lockDir(path string) (*os.File, error) {
	if err := founding.MakeNodeDir(path); err != nil {
		return nil, err
	}
	osfile.Tighten(path, 0o711)
	osfile.Tighten(filepath.Join(path, "files"), 0o700)
	f, err := osfile.OpenDirLock(path)
	if err != nil {
		return nil, err
	}
	for end := time.Now().Add(lockWait); ; time.Sleep(10 * time.Millisecond) {
		err = osfile.TryLock(f)
		if err == nil {
			return f, nil
		}
		if !errors.Is(err, osfile.ErrLocked) || time.Now().After(end) {
			_ = f.Close()
			return nil, err
		}
	}
}

func (d directory) close() error {
	switch {
	case d.lock != nil:
		return errors.Join(osfile.Unlock(d.lock), d.lock.Close())
	case d.path != "":
		return os.RemoveAll(d.path)
	}
	return nil
}

// TempDir creates a temporary directory that suits Config.Dir, with a name as in [os.MkdirTemp]. The
// caller removes it. Tasks of other users can pass through it. For root on Linux it is outside /tmp,
// because a task cannot have a private /tmp while its sandbox is in the host's.
func TempDir(pattern string) (string, error) {
	dir, err := "", errors.ErrUnsupported
	if runtime.GOOS == "linux" && os.Geteuid() == 0 && filepath.Clean(os.TempDir()) == "/tmp" {
		dir, err = os.MkdirTemp("/var/cache", pattern)
	}
	if err != nil {
		dir, err = os.MkdirTemp("", pattern)
	}
	if err == nil {
		err = os.Chmod(dir, 0o711)
	}
	if err != nil {
		return "", fmt.Errorf("meros: create a temporary directory: %w", err)
	}
	return dir, nil
}
