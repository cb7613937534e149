//go:build unix

package disk

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/dirtree"
)

// projects limits the size of directories with the file system's project quotas.
type projects struct {
	device uint64
	mu     sync.Mutex
	next   uint32 // where the search for a free project ID starts
}

// newProjects fails, with the reason, if dir's file system does not enforce project quotas.
func newProjects(dir string) (*projects, error) {
	if err := hasProjects(dir); err != nil {
		return nil, err
	}
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return nil, err
	}
	return &projects{device: uint64(st.Dev), next: rand.Uint32N(allProjects)}, nil
}

func isOurs(project uint32) bool { return project-firstProject < allProjects }

// find returns the project that a directory was given to, by this or an earlier run; zero if there
// is none.
func (p *projects) find(dir string) (project uint32, err error) {
	err = p.onFolder(dir, func(fd int) error {
		project, err = projectOf(fd)
		return err
	})
	if !isOurs(project) {
		return 0, err
	}
	return project, err
}

func (p *projects) onFolder(path string, f func(fd int) error) error {
	return onFolder(path, func(fd int) error {
		var st unix.Stat_t
		if err := unix.Fstat(fd, &st); err != nil {
			return err
		}
		if uint64(st.Dev) != p.device {
			return errors.New("is on another file system")
		}
		return f(fd)
	})
}

// adopt gives a directory, with what is in it, to a project that nobody else has.
func (p *projects) adopt(ctx context.Context, dir string) (project uint32, err error) {
	if _, _, err := dirtree.Measure(ctx, dirtree.NewPace(), dir, adoptable); err != nil {
		return 0, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	err = p.onFolder(dir, func(fd int) error {
		for range projectTries {
			p.next = (p.next + 1) % allProjects
			project = firstProject + p.next
			if _, files, err := usedBy(fd, project); err != nil || files > 0 {
				if err != nil {
					return err
				}
				continue
			}
			if err := assign(fd, project, true); err != nil {
				return err
			}
			// Another slave may have looked at the same moment.
			if _, files, err := usedBy(fd, project); err != nil || files == 1 {
				if err = errors.Join(err, p.adoptBelow(fd, project)); err != nil {
					_ = assign(fd, 0, true) // what is only half in it is looked at
				}
				return err
			}
		}
		return fmt.Errorf("no project from %d to %d was found free", firstProject, firstProject+allProjects-1)
	})
	return project, err
}

// adoptBelow gives what is in a directory to the directory's project: files and directories,
// nothing else can be given and takes space.
func (p *projects) adoptBelow(fd int, project uint32) error {
	at, err := unix.Openat(fd, ".", folder, 0)
	if err != nil {
		return err
	}
	f := os.NewFile(uintptr(at), "project")
	defer f.Close()
	names, err := f.Readdirnames(-1)
	if err != nil {
		return err
	}
	for _, name := range names {
		var st unix.Stat_t
		if err := unix.Fstatat(at, name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return err
		}
		var below int
		isFolder := st.Mode&unix.S_IFMT == unix.S_IFDIR
		switch {
		case isFolder:
			below, err = dirtree.OpenBelow(at, name, p.device)
		case st.Mode&unix.S_IFMT == unix.S_IFREG:
			below, err = unix.Openat(at, name, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		default:
			continue
		}
		if err != nil {
			return err
		}
		err = assign(below, project, isFolder)
		if err == nil && isFolder {
			err = p.adoptBelow(below, project)
		}
		_ = unix.Close(below)
		if err != nil {
			return err
		}
	}
	return nil
}

// hold sets what may be in a project.
func (p *projects) hold(dir string, project uint32, bytes, files uint64) error {
	return p.onFolder(dir, func(fd int) error { return bound(fd, project, bytes, files) })
}

// usage is how much is in a project, without the directory itself.
func (p *projects) usage(dir string, project uint32) (bytes, files uint64, err error) {
	err = p.onFolder(dir, func(fd int) error {
		var st unix.Stat_t
		if err := unix.Fstat(fd, &st); err != nil {
			return err
		}
		bytes, files, err = usedBy(fd, project)
		bytes, files = bytes-min(bytes, uint64(st.Blocks)*512), files-min(files, 1)
		return err
	})
	return bytes, files, err
}
