package probes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/procfs"
	"github.com/meros-project/meros/slave/internal/thread"
)

// dialWithin connects to an address in the network namespace of a process. A socket belongs to the
// namespace of the thread that creates it, so a disposable thread enters a foreign namespace.
func dialWithin(ctx context.Context, pid int, address string) (net.Conn, error) {
	var network *os.File
	var err error
	procfs.AsOwner(pid, func() { network, err = networkOf(pid) })
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errProbeNotRun, err)
	}
	if network == nil {
		return (&net.Dialer{}).DialContext(ctx, "tcp4", address)
	}
	defer network.Close()
	var conn net.Conn
	thread.Disposable(func() {
		if err = unix.Setns(int(network.Fd()), unix.CLONE_NEWNET); err != nil {
			err = fmt.Errorf("%w: enter the network of process %d: %w", errProbeNotRun, pid, err)
			return
		}
		conn, err = (&net.Dialer{}).DialContext(ctx, "tcp4", address) // one address: the socket is made on this thread
	})
	return conn, err
}

// networkOf opens the network namespace of a process, or returns nil if it is the slave's own. A
// slave that can neither read the link nor enter another network assumes its own.
func networkOf(pid int) (*os.File, error) {
	path := "/proc/" + strconv.Itoa(pid) + "/ns/net"
	theirs, err := os.Readlink(path)
	if err != nil { // its main thread may have exited alone
		threads, _ := filepath.Glob("/proc/" + strconv.Itoa(pid) + "/task/*/ns/net")
		for i := 0; i < len(threads) && err != nil; i++ {
			path = threads[i]
			theirs, err = os.Readlink(path)
		}
	}
	if err != nil {
		limitedRoot := errors.Is(err, os.ErrPermission) && procfs.Lacks(unix.CAP_SYS_ADMIN)
		if os.Geteuid() != 0 || limitedRoot {
			return nil, nil
		}
		return nil, err
	}
	own, err := os.Readlink("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	if own == theirs {
		return nil, nil
	}
	return os.Open(path)
}
