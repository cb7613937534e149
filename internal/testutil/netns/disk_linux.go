package netns

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// A Disk is a file system of 2 GiB in a sparse file, which can be filled or frozen. A harness.Cluster thaws
// and removes it.
type Disk struct{ dir string }

// MountDisk mounts a new disk at a new directory of a cluster. It needs mkfs.ext4 and loop devices.
func MountDisk(dir string) (*Disk, error) {
	if err := errors.Join(os.Mkdir(dir, 0o755), Tool("", "mkfs.ext4", "-q", "-m", "0", dir+".img", "2G")); err != nil {
		return nil, err
	}
	if err := Tool("", "mount", "-o", "loop,noinit_itable", dir+".img", dir); err != nil {
		return nil, err
	}
	return &Disk{dir}, os.Remove(filepath.Join(dir, "lost+found"))
}

// Freeze makes every write hang until Thaw.
func (d *Disk) Freeze() error {
	if err := Tool("", "mountpoint", d.dir); err != nil { // or the machine's own disk would freeze
		return err
	}
	return Tool("", "fsfreeze", "--freeze", d.dir)
}

// Thaw undoes Freeze.
func (d *Disk) Thaw() error { return Tool("", "fsfreeze", "--unfreeze", d.dir) }

// Fill takes all free space until Free.
func (d *Disk) Fill() error {
	f, err := os.Create(filepath.Join(d.dir, "filler"))
	if err != nil {
		return err
	}
	defer f.Close()
	if err := unix.Fallocate(int(f.Fd()), 0, 0, 2<<30); !errors.Is(err, unix.ENOSPC) { // ext4 keeps what it got
		return errors.Join(err, errors.New("the disk is not full"))
	}
	return nil
}

// Free undoes Fill.
func (d *Disk) Free() error { return os.Remove(filepath.Join(d.dir, "filler")) }
