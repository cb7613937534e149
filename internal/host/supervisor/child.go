//go:build unix

package supervisor

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/host/mpi"
	"github.com/meros-project/meros/isolation"
)

// A child is a process that is being started in a container: the task, or an exec command. It
// waits at a gate until it is under control, applies the plan to itself, and calls exec.
type child struct {
	reaper   *reaper
	dir      string // the container's directory
	plan     *isolation.Plan
	function string          // the function to run instead of the plan's program, or empty
	data     *os.File        // the function's data
	streams  []*os.File      // stdin, stdout and stderr
	terminal bool            // stdin becomes the controlling terminal
	users    *os.File        // the container's user namespace, or nil
	lastPID  int             // see assignment.LastPID
	enter    *namespaces     // the namespaces that an exec command enters; nil for the task
	cancel   <-chan struct{} // closed to give up on namespaces that are not ready yet

	// The child reads one byte from gate, and exits if opener is closed first. It writes aboutToExec
	// to report, and then why exec failed. A successful exec closes report.
	gate, opener    *os.File
	report, reports *os.File

	// The remaining fields are set by start.
	proc        *proc
	init        *initProcess               // of a new PID namespace; may be set even if start failed
	explain     func(report []byte) string // nil if the child reports plain text
	cause       startCause                 // set by explain
	earlyReport []byte                     // what start has read from reports
}

const (
	aboutToExec    = "+"
	exitNotStarted = 126 // the exit status of a child that did not get past exec
)

// start starts the child, which then waits at its gate. It closes the child's ends of all files.
func (c *child) start() (err error) {
	defer func() {
		closeFiles(c.streams...)
		closeFiles(c.gate, c.report, c.data)
		if err != nil {
			closeFiles(c.opener, c.reports)
		}
	}()
	if c.gate, c.opener, err = os.Pipe(); err != nil {
		return err
	}
	if c.reports, c.report, err = os.Pipe(); err != nil {
		return err
	}
	return c.fork()
}

// openGate lets the child go on to its program.
func (c *child) openGate() {
	_, _ = c.opener.Write([]byte{1}) // awaitExec reports a child that has died
	_ = c.opener.Close()
}

// awaitExec waits until the child has become its program, or returns why it has not. It returns
// silent for a child that ended without a word.
func (c *child) awaitExec(silent string) string {
	defer closeFiles(c.reports, c.opener)
	report, _ := io.ReadAll(c.reports)
	report = append(c.earlyReport, report...)
	if len(report) == 0 {
		return silent
	}
	report = bytes.TrimPrefix(report, []byte(aboutToExec))
	if len(report) > 0 && c.explain != nil {
		return c.explain(report)
	}
	return string(report)
}

// closeFiles closes the files that are not nil. A file may be closed already.
func closeFiles(files ...*os.File) {
	for _, f := range files {
		if f != nil {
			_ = f.Close()
		}
	}
}

// anonymousFile returns an open file with this content and no name.
func anonymousFile(dir, name string, content []byte) (*os.File, error) {
	if len(content) == 0 {
		return os.Open(os.DevNull)
	}
	if f, err := memoryFile(name, content); err == nil {
		return f, nil
	}
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		return nil, err
	}
	defer os.Remove(path)
	return os.Open(path)
}

// tooBig adds the sizes to E2BIG.
func tooBig(argv, environment []string) error {
	size, longest := 0, 0
	for _, list := range [][]string{argv, environment} {
		for _, s := range list {
			size += len(s) + 1
			longest = max(longest, len(s)+1)
		}
	}
	return fmt.Errorf("%w: the arguments and the environment have %d bytes, the longest one %d (allowed: %s)",
		syscall.E2BIG, size, longest, argumentLimits())
}

// wrongFormat adds the likely causes to ENOEXEC. An image of another architecture is not refused
// earlier, because the host may emulate that architecture, and images are often labelled wrongly.
func wrongFormat(p *isolation.Plan) error {
	subject := "program"
	if p.Rootfs != "" {
		subject = "image"
	}
	return fmt.Errorf("%w: the %s is probably built for another architecture than this slave's %s/%s, or a script lacks its #! line",
		syscall.ENOEXEC, subject, runtime.GOOS, runtime.GOARCH)
}

// programOf returns what a plan executes. For a function, a member of an MPI job or a Slurm job that is
// the host program, and the plan gets the variable of that role.
func programOf(p *isolation.Plan, function string) (program string, argv []string, err error) {
	switch {
	case function != "":
		argv = []string{functionName, function}
	case len(p.Argv) == 0:
		return "", nil, errors.New("the plan names no program")
	case p.Program == "" && (p.Argv[0] == mpi.Program || p.Argv[0] == slurmAgentName || p.Argv[0] == jobvars.Starter):
		argv = p.Argv
	default:
		return cmp.Or(p.Program, p.Argv[0]), p.Argv, nil
	}
	p.Setenv(roleVariable, argv[0])
	program, err = self()
	return program, argv, err
}
