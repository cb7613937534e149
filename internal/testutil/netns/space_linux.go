package netns

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/testutil/proc"
)

// Dir is where namespaces have their names.
const Dir = "/run/netns"

// A Space is a network namespace with a name.
type Space string

// Path is the file that stands for the namespace.
func (s Space) Path() string { return filepath.Join(Dir, string(s)) }

// Do calls f on a thread that is in the namespace. Sockets and processes that f makes belong to it.
func (s Space) Do(f func() error) error {
	runtime.LockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer own.Close()
	other, err := os.Open(s.Path())
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer other.Close()
	if err := unix.Setns(int(other.Fd()), unix.CLONE_NEWNET); err != nil {
		runtime.UnlockOSThread()
		return fmt.Errorf("enter %s: %w", s, err)
	}
	err = f()
	if back := unix.Setns(int(own.Fd()), unix.CLONE_NEWNET); back != nil {
		panic(fmt.Sprintf("netspace: a thread cannot leave the namespace %s: %v", s, back)) // whatever ran on it next would be on the wrong network
	}
	runtime.UnlockOSThread()
	return err
}

// Start is proc.Start in the namespace. The process is killed when this one ends.
func (s Space) Start(cmd *exec.Cmd, log string) (*proc.Process, error) {
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, &syscall.SysProcAttr{})
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	return proc.OnOwnThread(func() (p *proc.Process, err error) {
		err = s.Do(func() error {
			p, err = proc.Start(cmd, log)
			return err
		})
		return p, err
	})
}

// DialContext connects from the namespace to an IP address.
func (s Space) DialContext(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = s.Do(func() error {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// IP runs commands of ip(8) in the namespace, up to the first that fails.
func (s Space) IP(commands ...string) error {
	return Tool(strings.Join(commands, "\n")+"\n", "ip", "-n", string(s), "-batch", "-")
}

// Processes lists the other processes that are in the namespace.
func (s Space) Processes() []int { return proc.InNamespace(s.Path()) }

// Tool runs a program of the machine, with input on its standard input. Its error has what the program has printed.
func Tool(input string, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
