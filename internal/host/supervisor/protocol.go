//go:build unix

package supervisor

import (
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// controlDescriptor is a supervisor's connection to the slave that started it. Each message on it
// is one byte with two descriptors: a connection for a new container, and the listener on that
// container's socket.
const controlDescriptor = 3

// An assignment is the first line on a new container's connection, as JSON. It may hold secrets.
// Both ends are the same build, so its form is free to change.
type assignment struct {
	Dir     string
	Attempt int // the claim to take
	Plan    *isolation.Plan
	LastPID int // in a new PID namespace, the task gets the PID after this one

	// These are copied from the Spec.
	Function string
	Data     []byte
	Sandbox  string
	Tied     bool
	Streams  *offer.Streams

	Leased      bool
	LeaseUntil  time.Duration // by process.Clock
	OutputBytes int64
	OutputFiles int
	OutputCPUs  float64
	GateTimeout time.Duration
}

// The commands that a slave sends on a container's connection, one on each line. Supervisors of
// earlier releases outlive an upgrade, so the commands and state must keep their form.
const (
	commandGo      = "go"      // the first process is under control: open its gate
	commandTerm    = "term"    // send the stop signal to the task's process group
	commandKill    = "kill"    // send SIGKILL to everything
	commandLease   = "lease"   // followed by the new deadline, in nanoseconds of process.Clock
	commandSession = "session" // the supervisor repeats this line, and frames of package stream follow
	commandProgram = "program" // the supervisor sends a descriptor of its program, and closes the connection
)

// A state is what a supervisor sends on each new connection, and after each change: a line of JSON.
type state struct {
	Process proctree.ID // the first process
	Started bool        // false while it waits at the gate
}

// socketPair returns the two ends of a connection. The second is for another process.
func socketPair() (*net.UnixConn, *os.File, error) {
	syscall.ForkLock.RLock()
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err == nil {
		unix.CloseOnExec(fds[0])
		unix.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	near, far := os.NewFile(uintptr(fds[0]), "slave"), os.NewFile(uintptr(fds[1]), "supervisor")
	defer near.Close()
	conn, err := net.FileConn(near)
	if err != nil {
		return nil, nil, errors.Join(err, far.Close())
	}
	return conn.(*net.UnixConn), far, nil
}

// parseRights returns the descriptors in a message's control data.
func parseRights(control []byte) (fds []int) {
	messages, _ := unix.ParseSocketControlMessage(control)
	for i := range messages {
		more, _ := unix.ParseUnixRights(&messages[i])
		fds = append(fds, more...)
	}
	return fds
}
