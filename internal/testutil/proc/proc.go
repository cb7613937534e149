// Package proc starts, ends and finds the child processes of tests and benchmarks.
package proc

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Process is one run of a program. Its methods are safe for concurrent use.
type Process struct {
	cmd  *exec.Cmd
	done chan struct{}
	err  error // set before done is closed
}

// Start starts a command. Unless log is empty, the outputs that the command has not set are
// appended to that file.
func Start(cmd *exec.Cmd, log string) (*Process, error) {
	if log != "" {
		file, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		if cmd.Stdout == nil {
			cmd.Stdout = file
		}
		if cmd.Stderr == nil {
			cmd.Stderr = file
		}
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Process{cmd: cmd, done: make(chan struct{})}
	go func() {
		p.err = cmd.Wait()
		close(p.done)
	}()
	return p, nil
}

// OnOwnThread calls start on a thread that it holds until the child has ended. Pdeathsig needs
// that: the signal comes when the starting thread ends, which any goroutine can cause.
func OnOwnThread(start func() (*Process, error)) (*Process, error) {
	var p *Process
	started := make(chan error)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		var err error
		p, err = start()
		started <- err
		if err == nil {
			<-p.done
		}
	}()
	err := <-started
	return p, err
}

// Self returns a command that runs this program again, with spec as JSON in a variable.
func Self(variable string, spec any) *exec.Cmd {
	program, err := os.Executable()
	if err != nil {
		return &exec.Cmd{Err: err}
	}
	value, err := json.Marshal(spec)
	return &exec.Cmd{Path: program, Args: []string{program}, Env: append(os.Environ(), variable+"="+string(value)), Err: err}
}

// Pid returns the process ID.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Done is closed when the process has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Wait waits for the process to end.
func (p *Process) Wait() *os.ProcessState {
	<-p.done
	return p.cmd.ProcessState
}

// Err waits for the process to end, and returns the error of exec.Cmd.Wait.
func (p *Process) Err() error {
	<-p.done
	return p.err
}

// Running reports whether the process has not ended yet.
func (p *Process) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Signal sends a signal. It fails if the process has ended.
func (p *Process) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

// Kill sends SIGKILL, and waits for the process to end.
func (p *Process) Kill() {
	_ = p.Signal(os.Kill)
	<-p.done
}

// AwaitExit fails unless the process exits with 0 within the timeout, after which it is killed.
func (p *Process) AwaitExit(timeout time.Duration) error {
	select {
	case <-p.done:
	case <-time.After(timeout):
		p.Kill()
		return fmt.Errorf("has not ended within %v", timeout)
	}
	if state := p.Wait(); !state.Success() {
		return fmt.Errorf("has ended with %v", state)
	}
	return nil
}

// Tail returns the last n bytes of a log.
func Tail(log string, n int) string {
	text, _ := os.ReadFile(log)
	return string(bytes.TrimSpace(text[max(0, len(text)-n):]))
}

// LastLine returns the last line of a log.
func LastLine(log string) string {
	text := Tail(log, 4096)
	return text[strings.LastIndexByte(text, '\n')+1:]
}

// InNamespace lists the other processes in the network namespace at a path.
func InNamespace(path string) []int {
	own, err := os.Stat(path)
	if err != nil {
		return nil
	}
	return Where(func(dir string) bool {
		other, err := os.Stat(filepath.Join(dir, "ns/net"))
		return err == nil && os.SameFile(own, other)
	})
}

// Where lists the other processes whose directory in /proc matches.
func Where(matches func(dir string) bool) (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil && pid != os.Getpid() && matches(filepath.Join("/proc", e.Name())) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// WithDescendants adds the descendants of the processes.
func WithDescendants(pids []int) []int {
	if len(pids) == 0 {
		return nil
	}
	children := Where(func(dir string) bool {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		stat, _ := os.ReadFile(filepath.Join(dir, "stat"))
		fields := strings.Fields(string(stat)[strings.LastIndexByte(string(stat), ')')+1:])
		if len(fields) < 2 || slices.Contains(pids, pid) {
			return false
		}
		parent, _ := strconv.Atoi(fields[1])
		return slices.Contains(pids, parent)
	})
	if len(children) == 0 {
		return pids
	}
	return WithDescendants(append(pids, children...))
}

// SupervisorsOf returns the supervisors that have a file open whose path has this prefix, and their
// tasks. That includes a task that its slave has not yet let start: it is still a copy of its
// supervisor, with neither the task's environment nor its working directory.
func SupervisorsOf(prefix string) []int {
	supervisors := Where(func(dir string) bool {
		args, _ := os.ReadFile(filepath.Join(dir, "cmdline"))
		if !bytes.HasPrefix(args, []byte("meros-supervisor\x00")) {
			return false
		}

		descriptors, _ := filepath.Glob(filepath.Join(dir, "fd", "*"))
		return slices.ContainsFunc(descriptors, func(link string) bool {
			path, _ := os.Readlink(link)
			return strings.HasPrefix(path, prefix)
		})
	})
	return WithDescendants(supervisors)
}

// Stopped reports whether each thread of a process has stopped, which happens some time after SIGSTOP
// was sent. Without /proc it is always true.
func Stopped(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, path := range threads {
		stat, _ := os.ReadFile(path)
		if i := bytes.LastIndexByte(stat, ')'); i > 0 && !bytes.HasPrefix(stat[i:], []byte(") T")) {
			return false
		}
	}
	return true
}
