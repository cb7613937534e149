//go:build unix && !linux

package supervisor

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"github.com/meros-project/meros/internal/host/privilege"
	"github.com/meros-project/meros/isolation"
)

// A stage's descriptors after its streams.
const (
	planDescriptor   = 3
	gateDescriptor   = 4
	reportDescriptor = 5
	stageData        = 6
)

// A stagePlan is the input of a stage.
type stagePlan struct {
	Plan     *isolation.Plan
	Function string
}

// fork starts a stage, which is the host program once more. Outside Linux a forked child cannot make
// system calls of our choice, so the stage applies the plan to itself.
func (c *child) fork() error {
	if n := c.plan; n.Namespaces != nil || n.Rootfs != "" || len(n.Mounts) > 0 {
		return errors.New("namespaces, images and volumes need Linux")
	}
	body, err := json.Marshal(stagePlan{Plan: c.plan, Function: c.function})
	if err != nil {
		return err
	}
	plan, err := anonymousFile(c.dir, "plan", body)
	if err != nil {
		return err
	}
	defer plan.Close()
	program, err := self()
	if err != nil {
		return err
	}
	files := append(slices.Clone(c.streams), plan, c.gate, c.report)
	if c.data != nil {
		files = append(files, c.data)
	}
	marks := slices.DeleteFunc(slices.Clone(c.plan.Environment), func(e string) bool { return !isMark(e) })
	attr := &os.ProcAttr{Files: files, Sys: &syscall.SysProcAttr{Setsid: true, Setctty: c.terminal},
		Env: append(marks, roleVariable+"="+stageName, "GOMAXPROCS=1", raceSetting, "PATH="+c.plan.Getenv("PATH"))}
	c.proc, err = c.reaper.start(func() (int, error) {
		p, err := os.StartProcess(program, []string{stageName}, attr)
		if err != nil {
			return 0, fmt.Errorf("start: %w", err)
		}
		pid := p.Pid
		_ = p.Release() // the reaper waits for it
		return pid, nil
	})
	return err
}

// isMark reports whether a variable identifies the processes of a container or an exec command.
func isMark(variable string) bool {
	return strings.HasPrefix(variable, markName+"=") || strings.HasPrefix(variable, execName+"=")
}

// runStage waits at the gate, applies the plan to this process and calls exec.
func runStage() int {
	// Some settings belong to the thread that calls exec.
	runtime.LockOSThread()
	for fd := planDescriptor; fd <= stageData; fd++ {
		syscall.CloseOnExec(fd)
	}
	out := os.NewFile(reportDescriptor, "report")
	var sp stagePlan
	if err := json.NewDecoder(os.NewFile(planDescriptor, "plan")).Decode(&sp); err != nil {
		fmt.Fprintf(out, "read the plan: %v", err)
		return exitNotStarted
	}
	var gate [1]byte
	if n, _ := os.NewFile(gateDescriptor, "gate").Read(gate[:]); n != 1 {
		return exitNotStarted // the supervisor has gone
	}
	program, argv, err := become(&sp)
	if err != nil {
		fmt.Fprintf(out, "%v", err)
		return exitNotStarted
	}
	if sp.Function != "" {
		// dup2 leaves the copy open across exec.
		if err := syscall.Dup2(stageData, dataDescriptor); err != nil {
			fmt.Fprintf(out, "data: %v", err)
			return exitNotStarted
		}
	}
	fmt.Fprint(out, aboutToExec)
	err = execProgram(program, argv, sp.Plan.Environment)
	switch {
	case errors.Is(err, syscall.E2BIG):
		err = tooBig(argv, sp.Plan.Environment)
	case errors.Is(err, syscall.ENOEXEC):
		err = wrongFormat(sp.Plan)
	}
	fmt.Fprintf(out, "%.200s: %v", argv[0], err)
	return exitNotStarted
}

// become applies the plan to the process, and returns the program to execute.
func become(sp *stagePlan) (program string, argv []string, err error) {
	p := sp.Plan
	syscall.Umask(p.Umask)
	if err := syscall.Chdir(p.Directory); err != nil {
		return "", nil, fmt.Errorf("sandbox: %w", err)
	}
	for _, l := range p.Rlimits {
		which, want, err := limitOf(l)
		if err == nil {
			err = syscall.Setrlimit(which, want)
		}
		if err != nil {
			return "", nil, fmt.Errorf("limit %s: %w", l.Name, err)
		}
	}
	if err := privilege.Become(p.User); err != nil {
		return "", nil, err
	}
	if program, argv, err = programOf(p, sp.Function); err != nil {
		return "", nil, err
	}
	program, err = lookPath(program, p.Getenv("PATH"))
	return program, argv, err
}

// lookPath finds a program as a shell would, in the task's PATH.
func lookPath(name, path string) (string, error) {
	if strings.Contains(name, "/") {
		return name, nil
	}
	var found error = fs.ErrNotExist
	for _, dir := range filepath.SplitList(path) {
		if dir == "" {
			dir = "."
		}
		full := filepath.Join(dir, name)
		st, err := os.Stat(full)
		switch {
		case err != nil:
		case st.IsDir() || st.Mode()&0o111 == 0:
			found = fs.ErrPermission
		default:
			return full, nil
		}
	}
	return "", fmt.Errorf("%.200s: %w in PATH %.1000s", name, found, path)
}

func argumentLimits() string { return "what the system takes" }
