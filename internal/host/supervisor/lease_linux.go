package supervisor

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// A bootTimer runs on process.Clock. It fires at once when a machine wakes up after its deadline.
type bootTimer struct{ file *os.File }

func newBootTimer() (*bootTimer, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_CLOEXEC|unix.TFD_NONBLOCK)
	if err != nil {
		return nil, os.NewSyscallError("timerfd_create", err)
	}
	return &bootTimer{os.NewFile(uintptr(fd), "lease")}, nil
}

// set replaces the deadline.
func (t *bootTimer) set(at time.Duration) error {
	raw, err := t.file.SyscallConn()
	if err != nil {
		return err
	}
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(max(int64(at), 1))}
	closed := raw.Control(func(fd uintptr) { err = unix.TimerfdSettime(int(fd), unix.TFD_TIMER_ABSTIME, &spec, nil) })
	return errors.Join(closed, os.NewSyscallError("timerfd_settime", err))
}

// wait returns at the deadline or sooner. It returns false once the timer is closed.
func (t *bootTimer) wait() bool {
	var expirations [8]byte
	_, err := t.file.Read(expirations[:])
	if errors.Is(err, os.ErrClosed) {
		return false
	}
	if err != nil {
		time.Sleep(100 * time.Millisecond)
	}
	return true
}

func (t *bootTimer) close() { _ = t.file.Close() }
