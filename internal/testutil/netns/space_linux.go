package netns

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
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

// Tool runs a program of the machine, with input on its standard input. Its error has what the program has printed.
func Tool(input string, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
