package mountns

import (
	"errors"
	"fmt"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"
)

// An option is one of a new mount; one without a value is a flag.
type option struct{ name, value string }

// newMount makes a file system that is mounted nowhere yet.
func newMount(kind string, attributes int, options ...option) (int, error) {
	fs, err := unix.Fsopen(kind, unix.FSOPEN_CLOEXEC)
	if err != nil {
		return -1, err
	}
	defer unix.Close(fs)
	for _, o := range options {
		if o.value == "" {
			err = unix.FsconfigSetFlag(fs, o.name)
		} else {
			err = unix.FsconfigSetString(fs, o.name, o.value)
		}
		if err != nil {
			return -1, fmt.Errorf("%s=%s: %w", o.name, o.value, err)
		}
	}
	if err := unix.FsconfigCreate(fs); err != nil {
		return -1, err
	}
	return unix.Fsmount(fs, unix.FSMOUNT_CLOEXEC, attributes)
}

// clone returns a detached bind mount of fd, with the mounts below it if recursive. Before Linux
// 6.15, fd itself must not be on a detached mount.
func clone(fd int, recursive bool) (int, error) {
	flags := uint(unix.OPEN_TREE_CLONE | unix.OPEN_TREE_CLOEXEC | unix.AT_EMPTY_PATH)
	if recursive {
		flags |= unix.AT_RECURSIVE
	}
	return unix.OpenTree(fd, "", flags)
}

// restrict sets attributes of the mount at fd, and of all below it.
func restrict(fd int, attributes uint64) error {
	return unix.MountSetattr(fd, "", unix.AT_EMPTY_PATH|unix.AT_RECURSIVE, &unix.MountAttr{Attr_set: attributes})
}

// attach mounts what is mounted nowhere yet on what is open at fd.
func attach(mount, fd int) error {
	return unix.MoveMount(mount, "", fd, "", unix.MOVE_MOUNT_F_EMPTY_PATH|unix.MOVE_MOUNT_T_EMPTY_PATH)
}

// isMount reports whether what is open at fd is where something is mounted.
func isMount(fd int) bool {
	var st unix.Statx_t
	err := unix.Statx(fd, "", unix.AT_EMPTY_PATH, 0, &st)
	return err == nil && st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}

func isMountAt(path string) bool {
	var st unix.Statx_t
	return unix.Statx(unix.AT_FDCWD, path, 0, 0, &st) == nil && st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}

func isFolder(fd int) (bool, error) {
	var st unix.Stat_t
	err := unix.Fstat(fd, &st)
	return st.Mode&unix.S_IFMT == unix.S_IFDIR, err
}

// A view is a folder in which paths are looked up, so that they lead nowhere else.
type view struct {
	fd      int
	resolve uint64
	makes   bool // what is missing may be made
}

// Ways to look up paths: where links may be, as in an image, they lead to what they would lead to if the folder were the root; where they
// have no business, as in a sandbox, they are refused.
const (
	asRoot    = unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS
	withLinks = unix.RESOLVE_BENEATH | unix.RESOLVE_NO_MAGICLINKS
	noLinks   = unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_MAGICLINKS
)

// open opens what is at path in the view, to be mounted or mounted on. The caller closes it.
func (v view) open(name string) (int, error) {
	name = strings.TrimPrefix(name, "/")
	if name == "" {
		name = "."
	}
	fd, err := unix.Openat2(v.fd, name, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: v.resolve})
	for try := 0; errors.Is(err, unix.EAGAIN) && try < 100; try++ { // something was renamed meanwhile
		fd, err = unix.Openat2(v.fd, name, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: v.resolve})
	}
	return fd, explain(err)
}

// explain says what the system says with a number that means something else to most.
func explain(err error) error {
	switch {
	case errors.Is(err, unix.ELOOP):
		return errors.New("is or contains a symbolic link (allowed: a path without links)")
	case errors.Is(err, unix.EXDEV):
		return errors.New("leads out of its allowed directory")
	}
	return err
}

// An owner is the user and group, in the host's IDs, that get a new file. The zero value is root.
type owner struct{ uid, gid int }

// ensure opens a path in the view. If it is missing, ensure creates it for the given owner, as a
// directory or an empty file, along with its parents. For a dangling symbolic link it creates the
// target, if the view follows links at all.
func (v view) ensure(name string, folder bool, to owner) (int, error) {
	fd, err := v.open(name)
	if err == nil || !errors.Is(err, unix.ENOENT) || !v.makes {
		return fd, err
	}
	// The path is not cleaned: only the kernel knows where ".." leads after a link.
	dir, base := path.Split(strings.Trim(name, "/"))
	if base == "" {
		return -1, err
	}
	above, err := v.ensure(dir, true, to)
	if err != nil {
		return -1, err
	}
	defer unix.Close(above)
	if fd, err := v.open(name); !errors.Is(err, unix.ENOENT) { // the new parents may close a loop
		return fd, err
	}
	buf := make([]byte, unix.PathMax)
	if n, err := unix.Readlinkat(above, base, buf); err == nil && v.resolve == asRoot {
		target := string(buf[:n])
		if !path.IsAbs(target) {
			target = dir + target
		}
		return v.ensure(target, folder, to)
	}
	if folder {
		err = unix.Mkdirat(above, base, 0o755)
	} else {
		err = unix.Mknodat(above, base, unix.S_IFREG|0o644, 0)
	}
	if err == nil && to != (owner{}) {
		err = unix.Fchownat(above, base, to.uid, to.gid, unix.AT_SYMLINK_NOFOLLOW)
	}
	if err != nil && !errors.Is(err, unix.EEXIST) {
		return -1, err
	}
	return v.open(name)
}

// scratchMountPoint is where a tmpfs is attached for a moment. It exists on every host.
const scratchMountPoint = "/proc"

// newNode returns a detached mount of a single file on a new tmpfs. create makes that file in dir.
// The caller must have a mount namespace of its own that does not propagate to the host.
func newNode(attributes int, create func(dir int, name string) error) (int, error) {
	memory, err := newMount("tmpfs", attributes, option{"mode", "0700"}, option{"noswap", ""})
	if err != nil { // before Linux 6.4
		memory, err = newMount("tmpfs", attributes, option{"mode", "0700"})
	}
	if err != nil {
		return -1, err
	}
	defer unix.Close(memory)
	const name = "file"
	if err := create(memory, name); err != nil {
		return -1, err
	}
	// Before Linux 6.15 only an attached mount can be cloned.
	if err := unix.MoveMount(memory, "", unix.AT_FDCWD, scratchMountPoint, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
		return -1, fmt.Errorf("attach a tmpfs: %w", err)
	}
	tree, err := unix.OpenTree(memory, name, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if stuck := unix.Unmount(scratchMountPoint, unix.MNT_DETACH); stuck != nil && err == nil {
		_ = unix.Close(tree)
		return -1, fmt.Errorf("detach a tmpfs: %w", stuck)
	}
	return tree, err
}

// newFile returns a detached mount of a file in memory.
func newFile(content []byte, uid, gid int, mode uint32) (int, error) {
	return newNode(harmless, func(dir int, name string) error {
		fd, err := unix.Openat(dir, name, unix.O_CREAT|unix.O_EXCL|unix.O_WRONLY|unix.O_CLOEXEC, 0o400)
		if err != nil {
			return err
		}
		f := os.NewFile(uintptr(fd), "file in memory")
		_, err = f.Write(content)
		if err == nil && !Rootless() { // else there is only one user
			err = f.Chown(uid, gid)
		}
		return errors.Join(err, unix.Fchmod(fd, mode), f.Close())
	})
}
