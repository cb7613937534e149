package mountns

import (
	"errors"
	"fmt"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/outputfile"
)

// devices are what every program finds in /dev.
var devices = []struct {
	name         string
	major, minor uint32
}{{"null", 1, 3}, {"zero", 1, 5}, {"full", 1, 7}, {"random", 1, 8}, {"urandom", 1, 9}, {"tty", 5, 0}}

var links = [][2]string{{"/proc/self/fd", "fd"}, {"/proc/self/fd/0", "stdin"}, {"/proc/self/fd/1", "stdout"}, {"/proc/self/fd/2", "stderr"}, {"pts/ptmx", "ptmx"}}

// devices gives the container a /dev/shm and a /dev/mqueue of its own, and with a root folder of its own all of /dev.
func (r *room) devices() error {
	if r.plan.Rootfs != "" {
		if err := r.makeDevices(); err != nil {
			return err
		}
	} else if Rootless() { // the user's terminals would be the task's too
		if err := r.terminals(); err != nil && !errors.Is(err, unix.ENOENT) {
			return err
		}
	}
	err := r.putNew("tmpfs", "/dev/shm", harmless, option{"source", outputfile.PrivateShm}, option{"mode", "1777"},
		option{"size", strconv.FormatInt(r.plan.Namespaces.ShmBytes, 10)})
	if r.plan.Rootfs != "" {
		return err
	}
	if err == nil || errors.Is(err, unix.ENOENT) { // a machine without has nothing to keep apart
		err = r.putNew("mqueue", "/dev/mqueue", harmless)
	}
	if errors.Is(err, unix.ENOENT) {
		return nil
	}
	return err
}

func (r *room) makeDevices() error {
	options := []option{{"mode", "0755"}, {"size", "64k"}}
	if root := r.containerRoot(); root != (owner{}) {
		options = append(options, option{"uid", strconv.Itoa(root.uid)}, option{"gid", strconv.Itoa(root.gid)})
	}
	dev, err := newMount("tmpfs", unix.MOUNT_ATTR_NOSUID|unix.MOUNT_ATTR_NOEXEC, options...)
	if err != nil {
		return err
	}
	defer unix.Close(dev)
	before := unix.Umask(0)
	defer unix.Umask(before)
	for _, l := range links {
		if err := unix.Symlinkat(l[0], dev, l[1]); err != nil {
			return fmt.Errorf("%s: %w", l[1], err)
		}
	}
	for _, name := range []string{"pts", "shm"} {
		if err := unix.Mkdirat(dev, name, 0o755); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	second, err := unix.Dup(dev)
	if err != nil {
		return err
	}
	unix.CloseOnExec(second)
	if err := r.put(second, "/dev", true); err != nil {
		return err
	}
	for _, d := range devices {
		if Rootless() {
			err = r.bindDevice("/dev/" + d.name)
		} else {
			err = unix.Mknodat(dev, d.name, unix.S_IFCHR|0o666, int(unix.Mkdev(d.major, d.minor)))
		}
		if err != nil {
			return fmt.Errorf("%s: %w", d.name, err)
		}
	}
	return r.terminals()
}

// bindDevice mounts a device of the host at the same path. Only the host's root can create one.
func (r *room) bindDevice(path string) error {
	node, err := unix.OpenTree(unix.AT_FDCWD, path, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return err
	}
	return r.put(node, path, false)
}

// terminals gives the container its own /dev/pts.
func (r *room) terminals() error {
	ttyGroup := 5
	if Rootless() {
		ttyGroup = unix.Getegid()
	} else if r.plan.ContainerUser != nil {
		ttyGroup, _ = r.plan.IDMap.HostGID(ttyGroup)
	}
	return r.putNew("devpts", "/dev/pts", unix.MOUNT_ATTR_NOSUID|unix.MOUNT_ATTR_NOEXEC, option{"newinstance", ""}, option{"ptmxmode", "0666"},
		option{"mode", "0620"}, option{"gid", strconv.Itoa(ttyGroup)})
}

// plannedDevices creates the nodes of Plan.Devices. Each is a mount of its own, because the file
// system around it may forbid devices or be the host's.
func (r *room) plannedDevices() error {
	for _, d := range r.plan.Devices {
		if Rootless() {
			if err := r.bindDevice(d.Path); err != nil {
				return fmt.Errorf("%s: %w", d.Path, err)
			}
			continue
		}
		kind := uint32(unix.S_IFCHR)
		if d.Block {
			kind = unix.S_IFBLK
		}
		node, err := newNode(unix.MOUNT_ATTR_NOSUID|unix.MOUNT_ATTR_NOEXEC, func(dir int, name string) error {
			if err := unix.Mknodat(dir, name, kind, int(unix.Mkdev(d.Major, d.Minor))); err != nil {
				return err
			}
			return unix.Fchmodat(dir, name, 0o666, 0)
		})
		if err != nil {
			return fmt.Errorf("%s: %w", d.Path, err)
		}
		if err := r.put(node, d.Path, false); err != nil {
			return err
		}
	}
	return nil
}
