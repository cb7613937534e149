//go:build unix

package supervisor

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/isolation"
)

// A rotatingFile is an output file in the sandbox with a size limit. When it is full it becomes
// NAME.1, NAME.1 becomes NAME.2, and so on. The task may put anything into its sandbox at any time,
// so names are resolved in the directory that was opened first, no link is followed, and only
// regular files are renamed or removed. Writes never fail: lost bytes are counted, and a notice is
// written once there is room.
type rotatingFile struct {
	dir   *os.File
	name  string
	user  *isolation.User // the files' owner; nil means the supervisor's user
	limit int64
	keep  int

	file        *os.File
	size        int64
	full        bool // the next write rotates first
	atLineStart bool // the last write ended a line
	lost        int64
	lossCause   error // the cause of the first loss
	hasGap      bool  // some output could not be written
	gapMarked   bool  // readers have been told of that
}

// openRotatingFile opens or creates the file. It refuses links and special files.
func openRotatingFile(dir *os.File, name string, user *isolation.User, limit int64, keep int) (*rotatingFile, error) {
	f, err := openSandboxFile(filepath.Join(dir.Name(), name))
	if err != nil {
		return nil, err
	}
	r := &rotatingFile{dir: dir, name: name, user: user, limit: limit, keep: keep, file: f}
	st, err := f.Stat()
	if err == nil {
		r.size = st.Size()
		err = chownTo(user, f)
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return r, nil
}

// Write appends b, and always reports success.
func (r *rotatingFile) Write(b []byte) (int, error) {
	n := len(b)
	for len(b) > 0 {
		if r.full || r.size >= r.limit {
			if err := r.rotate(); err != nil {
				r.countLoss(len(b), err)
				break
			}
		}
		part := b[:r.fits(b)]
		r.put(part)
		b = b[len(part):]
	}
	return n, nil
}

// fits returns how much of b goes into the current file: whole lines, unless one line is larger
// than a file. It marks the file as full if the next line does not fit.
func (r *rotatingFile) fits(b []byte) int {
	room := r.limit - r.size
	if int64(len(b)) <= room {
		return len(b)
	}
	if i := bytes.LastIndexByte(b[:room], '\n'); i >= 0 {
		r.full = int64(i+1) < room
		return i + 1
	}
	line := bytes.IndexByte(b, '\n') + 1
	if line == 0 {
		line = len(b)
	}
	if r.atLineStart && r.size > 0 && int64(line) <= r.limit {
		r.full = true
		return 0
	}
	return int(room)
}

func (r *rotatingFile) put(b []byte) {
	r.markGap()
	if r.lost > 0 {
		notice := fmt.Sprintf("\n[%d bytes of output are missing here: %v]\n", r.lost, r.lossCause)
		if n, err := r.file.WriteString(notice); err != nil {
			r.size += int64(n)
			r.countLoss(len(b), err)
			return
		}
		r.size += int64(len(notice))
		r.lost, r.lossCause = 0, nil
	}
	n, err := r.file.Write(b)
	r.size += int64(n)
	r.atLineStart = n > 0 && b[n-1] == '\n' || n == 0 && r.atLineStart
	if err != nil {
		r.countLoss(len(b)-n, err)
	}
}

func (r *rotatingFile) countLoss(n int, err error) {
	var path *os.PathError
	if errors.As(err, &path) {
		err = path.Err
	}
	r.lost, r.lossCause = r.lost+int64(n), cmp.Or(r.lossCause, err)
	r.hasGap = true
	r.markGap()
}

// markGap tells readers if some output could not be written. An empty file usually fits on a full disk.
// If it does not, each write and the close try again.
func (r *rotatingFile) markGap() {
	if r.hasGap && !r.gapMarked {
		r.gapMarked = r.mark(jobvars.GapSuffix)
	}
}

// rotate starts a new file. If the task has put something in the way, it truncates the current one.
func (r *rotatingFile) rotate() error {
	st, err := r.file.Stat()
	if err != nil {
		return err
	}
	if st.Size() < r.size/2 { // the task has emptied it
		r.size, r.full = st.Size(), false
		return nil
	}
	if r.stillNamed() {
		r.shift()
		if r.keep > 0 {
			err = r.rename(r.name, r.numbered(1))
		} else {
			r.markLoss()
			err = unix.Unlinkat(r.dirFD(), r.name, 0)
		}
	}
	var f *os.File
	if err == nil {
		f, err = r.create(r.name)
	}
	if err != nil {
		r.markLoss()
		if err := r.file.Truncate(0); err != nil {
			return err
		}
		r.size, r.full = 0, false
		return nil
	}
	_ = r.file.Close()
	r.file, r.size, r.full = f, 0, false
	return nil
}

// stillNamed reports whether the name still leads to the open file.
func (r *rotatingFile) stillNamed() bool {
	var named, open unix.Stat_t
	return unix.Fstatat(r.dirFD(), r.name, &named, unix.AT_SYMLINK_NOFOLLOW) == nil && unix.Fstat(int(r.file.Fd()), &open) == nil &&
		named.Dev == open.Dev && named.Ino == open.Ino
}

// shift renames the older files to free NAME.1. Anything but a regular file stays in place, and the
// file that would replace it is removed.
func (r *rotatingFile) shift() {
	for i := r.keep; i >= 1; i-- {
		var st unix.Stat_t
		name := r.numbered(i)
		if unix.Fstatat(r.dirFD(), name, &st, unix.AT_SYMLINK_NOFOLLOW) != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
			continue
		}
		if i == r.keep || r.rename(name, r.numbered(i+1)) != nil {
			r.markLoss()
			_ = unix.Unlinkat(r.dirFD(), name, 0)
		}
	}
}

// rename refuses to replace anything but a regular file.
func (r *rotatingFile) rename(from, to string) error {
	var st unix.Stat_t
	if unix.Fstatat(r.dirFD(), to, &st, unix.AT_SYMLINK_NOFOLLOW) == nil && st.Mode&unix.S_IFMT != unix.S_IFREG {
		return unix.EEXIST
	}
	return unix.Renameat(r.dirFD(), from, r.dirFD(), to)
}

// markLoss tells readers that the oldest file does not begin where the output did.
func (r *rotatingFile) markLoss() { r.mark(jobvars.LostSuffix) }

// mark creates an empty file beside the output, and reports whether it is there.
func (r *rotatingFile) mark(suffix string) bool {
	f, err := r.create(r.name + suffix)
	if err == nil {
		_ = f.Close()
	}
	return err == nil || errors.Is(err, unix.EEXIST)
}

// create creates a file, which must not exist.
func (r *rotatingFile) create(name string) (*os.File, error) {
	fd, err := unix.Openat(r.dirFD(), name, unix.O_WRONLY|unix.O_APPEND|unix.O_CREAT|unix.O_EXCL|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o644)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), name)
	if err := chownTo(r.user, f); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

func (r *rotatingFile) dirFD() int { return int(r.dir.Fd()) }

func (r *rotatingFile) numbered(i int) string { return r.name + "." + strconv.Itoa(i) }

// close writes a pending notice of lost output, and closes the file.
func (r *rotatingFile) close() {
	r.markGap()
	if r.lost > 0 {
		r.put(nil)
	}
	_ = r.file.Close()
}
