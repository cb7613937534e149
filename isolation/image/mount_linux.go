package image

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/host/mountns"
)

// mountLayers mounts an image's layers in a container's directory, with what is written on top.
func mountLayers(layers []string, dir string, setuid bool) error {
	o, err := makeOverlay(layers, dir)
	if err != nil {
		return err
	}
	return mountns.MountOverlay(*o, rootOf(dir), setuid)
}

// probeRootless says why a container cannot mount overlayfs on the store's file system, or returns "".
// The slave cannot try it, so it accepts only what is known to work.
func (i *Isolator) probeRootless() (why string) {
	dir := i.store.path("roots")
	if kinds, _ := os.ReadFile("/proc/filesystems"); !strings.Contains(string(kinds), "\toverlay\n") {
		return "its module is not loaded; as root, run: modprobe overlay"
	}
	var st unix.Statfs_t
	local := []uint32{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.TMPFS_MAGIC}
	if unix.Statfs(dir, &st) != nil || !slices.Contains(local, uint32(st.Type)) || unix.Setxattr(dir, "user.meros", nil, 0) != nil {
		return "without root it needs a work directory on ext4, XFS or btrfs"
	}
	return ""
}

// probe finds out whether overlayfs works in the store's file system, by using it. An error says that mounts do not work at all.
func (i *Isolator) probe() (why string, err error) {
	if rootless() {
		return i.probeRootless(), nil
	}
	dir := i.store.path("roots", "probe")
	if err := removeRoot(dir); err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, removeRoot(dir)) }()
	lower := filepath.Join(dir, "lower")
	if err := errors.Join(os.MkdirAll(lower, 0o700), os.Mkdir(rootOf(dir), 0o755)); err != nil {
		return "", err
	}
	bad := mountLayers([]string{lower}, dir, false)
	if bad == nil {
		bad = os.WriteFile(filepath.Join(rootOf(dir), "file"), nil, 0o600)
	}
	if bad == nil {
		return "", nil
	}
	if err := unix.Mount(lower, lower, "", unix.MS_BIND, ""); err != nil {
		return "", fmt.Errorf("nothing can be mounted here: %w", err)
	}
	return bad.Error(), nil
}

// maxMounts bounds how often what is mounted is looked for: each time one layer of mounts above each other is gone.
const maxMounts = 64

// unmountBelow takes away whatever is mounted at dir or below it, also what is in use.
func unmountBelow(dir string) error {
	_ = unix.Unmount(rootOf(dir), unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) // usually the only one, which saves reading the list twice
	for range maxMounts {
		found, err := mountsBelow(dir)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return nil
		}
		for _, at := range slices.Backward(found) { // what was mounted last is on top
			err := unix.Unmount(at, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
			if err != nil && err != unix.EINVAL && err != unix.ENOENT { // gone with another one
				return fmt.Errorf("unmount %s: %w", at, err)
			}
		}
	}
	return fmt.Errorf("unmount %s: too many stacked mounts", dir)
}

// mountsBelow lists what is mounted at dir or below it, in the order in which it was mounted.
func mountsBelow(dir string) ([]string, error) {
	b, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil, err
	}
	var found []string
	for line := range strings.Lines(string(b)) {
		fields := strings.Fields(line)
		if len(fields) < 5 {
			continue
		}
		if at := unescape(fields[4]); at == dir || strings.HasPrefix(at, dir+"/") {
			found = append(found, at)
		}
	}
	return found, nil
}

// unescape reads a path as the list of mounts has it.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`, `\043`, "#").Replace

// blocks is how much of the disk a file takes, in bytes.
func blocks(st fs.FileInfo) uint64 {
	if sys, ok := st.Sys().(*syscall.Stat_t); ok {
		return uint64(sys.Blocks) * 512
	}
	return uint64(st.Size())
}

// changeTime is when a file last changed. Unlike its modification time, no program can set it.
func changeTime(st fs.FileInfo) time.Time {
	if sys, ok := st.Sys().(*syscall.Stat_t); ok {
		return time.Unix(sys.Ctim.Unix())
	}
	return st.ModTime()
}

// openIn opens a path as a process sees it that has root as its root folder: no link leads out.
func openIn(root *os.File, path string, flags int) (*os.File, error) {
	fd, err := unix.Openat2(int(root.Fd()), path, &unix.OpenHow{Flags: uint64(flags) | unix.O_CLOEXEC,
		Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS})
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(fd), path), nil
}

const (
	readOnly   = unix.O_RDONLY | unix.O_NONBLOCK | unix.O_NOCTTY
	folderOnly = unix.O_RDONLY | unix.O_DIRECTORY
)

// makeIn makes a folder that is missing, with those above it, in the same way. They belong to uid and gid.
func makeIn(root *os.File, path string, uid, gid int) error {
	made := "/"
	for part := range strings.SplitSeq(path, "/") {
		parent, err := openIn(root, made, folderOnly)
		if err != nil {
			return err
		}
		made = filepath.Join(made, part)
		if part != "" && part != "." && part != ".." {
			if err = unix.Mkdirat(int(parent.Fd()), part, 0o755); errors.Is(err, fs.ErrExist) {
				err = nil
			} else if err == nil {
				err = errors.Join(unix.Fchmodat(int(parent.Fd()), part, 0o755, 0), unix.Fchownat(int(parent.Fd()), part, uid, gid, unix.AT_SYMLINK_NOFOLLOW))
			}
		}
		if err = errors.Join(err, parent.Close()); err != nil {
			return &os.PathError{Op: "mkdir", Path: made, Err: err}
		}
	}
	last, err := openIn(root, path, folderOnly)
	if err != nil {
		return err
	}
	return last.Close()
}
