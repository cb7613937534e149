package supervisor

import (
	"bytes"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/proctree"
)

// A supervisor may be stopped, or of a release that does not answer. askTimeout bounds the wait for
// one, and inheritTimeout that for all.
const askTimeout, inheritTimeout = 250 * time.Millisecond, time.Second

// inheritProgram returns a descriptor of a sealed copy of this process's program, if the supervisor
// of one of the containers runs from one.
func inheritProgram(dirs []string) (fd int, ok bool) {
	asked := map[proctree.ID]bool{}
	began := time.Now()
	for _, dir := range dirs {
		var first proctree.ID
		if readRecord(dir, processKind, &first) != nil {
			continue
		}
		supervisor, err := proctree.Parent(first.PID)
		if err != nil || asked[supervisor] || time.Since(began) > inheritTimeout {
			continue
		}
		asked[supervisor] = true
		// Only a privileged slave can read this link, but it also serves for older supervisors.
		program, err := os.Open(filepath.Join("/proc", strconv.Itoa(supervisor.PID), "exe"))
		if err != nil {
			program = askForProgram(dir)
		}
		if program == nil {
			continue
		}
		if isSealedSelf(program) {
			fd, err = unix.FcntlInt(program.Fd(), unix.F_DUPFD_CLOEXEC, aboveFiles)
			ok = err == nil
		}
		_ = program.Close()
		if ok {
			return fd, true
		}
	}
	return 0, false
}

// askForProgram returns the program of a container's supervisor, or nil.
func askForProgram(dir string) *os.File {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Net: "unix", Name: filepath.Join(dir, socketFile)})
	if err != nil {
		return nil
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(askTimeout))
	_, err = conn.Write([]byte(commandProgram + "\n"))
	data, control := make([]byte, 512), make([]byte, unix.CmsgSpace(4))
	for err == nil { // state lines come first
		var n int
		_, n, _, _, err = conn.ReadMsgUnix(data, control)
		fds := parseRights(control[:max(n, 0)])
		if len(fds) == 0 {
			continue
		}
		for _, surplus := range fds[1:] {
			_ = unix.Close(surplus)
		}
		return os.NewFile(uintptr(fds[0]), "program")
	}
	return nil
}

// sendProgram answers commandProgram.
func sendProgram(conn net.Conn) {
	program, err := os.Open("/proc/self/exe")
	if err != nil {
		return
	}
	defer program.Close()
	if conn, ok := conn.(*net.UnixConn); ok {
		_, _, _ = conn.WriteMsgUnix([]byte{'\n'}, unix.UnixRights(int(program.Fd())), nil) // else the slave makes a copy
	}
}

// isSealedSelf reports whether a file is what seal would make, so that it does not matter where it
// has come from.
func isSealedSelf(f *os.File) bool {
	seals, err := unix.FcntlInt(f.Fd(), unix.F_GET_SEALS, 0)
	if err != nil || seals&allSeals != allSeals {
		return false
	}
	own, err := os.Open("/proc/self/exe")
	if err != nil {
		return false
	}
	defer own.Close()
	var st, ownSt unix.Stat_t
	if unix.Fstat(int(f.Fd()), &st) != nil || unix.Fstat(int(own.Fd()), &ownSt) != nil {
		return false
	}
	madeByUs := int(st.Uid) == os.Geteuid() && st.Mode&0o7777 == 0o555
	return madeByUs && st.Size == ownSt.Size && sameContent(f, own, st.Size)
}

func sameContent(a, b io.ReaderAt, size int64) bool {
	const chunk = 256 << 10
	x, y := make([]byte, chunk), make([]byte, chunk)
	for at := int64(0); at < size; at += chunk {
		n := min(chunk, size-at)
		_, errA := a.ReadAt(x[:n], at)
		_, errB := b.ReadAt(y[:n], at)
		if errA != nil || errB != nil || !bytes.Equal(x[:n], y[:n]) {
			return false
		}
	}
	return true
}
