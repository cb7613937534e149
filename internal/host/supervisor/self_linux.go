package supervisor

import (
	"fmt"
	"io"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// self returns a path to the host program that works even if its file was replaced or deleted.
func self() (string, error) { return "/proc/self/exe", nil }

// sealedProgram returns the path, for this process and its children, of a read-only copy of the
// host program in memory. Supervisors run from it, so that neither a task nor an upgrade can change
// their code. It takes the size of the program's file for as long as the slave or one of its
// supervisors lives. So a restarted slave takes over the copy of the same build from the supervisors
// of the containers in the directories earlier. Only the first call in a process looks at those.
var sealedProgram = func(earlier ...string) (string, error) {
	sealed.once.Do(func() {
		fd, ok := inheritProgram(earlier)
		if !ok {
			fd, sealed.err = seal()
		}
		sealed.path = fmt.Sprintf("/proc/self/fd/%d", fd)
	})
	if sealed.err != nil {
		return "", fmt.Errorf("copy of the program in memory: %w", sealed.err)
	}
	return sealed.path, nil
}

var sealed struct {
	once sync.Once
	path string
	err  error
}

const allSeals = unix.F_SEAL_SEAL | unix.F_SEAL_SHRINK | unix.F_SEAL_GROW | unix.F_SEAL_WRITE

// aboveFiles is higher than every descriptor that a child is given.
const aboveFiles = 64

func seal() (int, error) {
	program, err := os.Open("/proc/self/exe")
	if err != nil {
		return 0, err
	}
	defer program.Close()
	const flags = unix.MFD_CLOEXEC | unix.MFD_ALLOW_SEALING
	fd, err := unix.MemfdCreate("meros", flags|unix.MFD_EXEC)
	if err == unix.EINVAL { // before Linux 6.3 all were executable
		fd, err = unix.MemfdCreate("meros", flags)
	}
	if err != nil {
		return 0, err
	}
	writable := os.NewFile(uintptr(fd), "copy")
	defer writable.Close()
	if _, err := io.Copy(writable, program); err != nil {
		return 0, err
	}
	if err := unix.Fchmod(fd, 0o555); err != nil {
		return 0, err
	}
	if _, err := unix.FcntlInt(uintptr(fd), unix.F_ADD_SEALS, allSeals); err != nil {
		return 0, err
	}
	readable, err := os.Open(fmt.Sprintf("/proc/self/fd/%d", fd))
	if err != nil {
		return 0, err
	}
	defer readable.Close()
	return unix.FcntlInt(readable.Fd(), unix.F_DUPFD_CLOEXEC, aboveFiles)
}

// nameProcess sets the name that ps shows, which would otherwise be a descriptor's number.
func nameProcess(name string) { _ = os.WriteFile("/proc/self/comm", []byte(name), 0) }

// protectMemory keeps tasks of the same user away from this process's memory and descriptors, and
// from those of its children until they call exec.
func protectMemory() { _ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) }

// memoryFile returns a nameless file in memory, which is much cheaper than one on a disk.
func memoryFile(name string, content []byte) (*os.File, error) {
	fd, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC|unix.MFD_NOEXEC_SEAL)
	if err == unix.EINVAL { // before Linux 6.3
		fd, err = unix.MemfdCreate(name, unix.MFD_CLOEXEC)
	}
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), name)
	_, err = f.Write(content)
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}
