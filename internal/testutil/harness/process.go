package harness

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/meros-project/meros/internal/testutil/ports"
	"github.com/meros-project/meros/internal/testutil/proc"
)

// A Host starts processes. It is Local or a netns.Space.
type Host interface {
	Start(cmd *exec.Cmd, log string) (*proc.Process, error)
}

// Local is the machine's own network.
var Local Host = local{}

type local struct{}

func (local) Start(cmd *exec.Cmd, log string) (*proc.Process, error) { return proc.Start(cmd, log) }

// Run runs a command to its end. Its error is that of exec.Cmd.Run.
func Run(host Host, cmd *exec.Cmd) (stdout, stderr string, err error) {
	var out, errs strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &errs
	p, err := host.Start(cmd, "")
	if err == nil {
		err = p.Err()
	}
	return out.String(), errs.String(), err
}

// Output is Run with the arguments and both outputs in the error.
func Output(host Host, cmd *exec.Cmd) (string, error) {
	stdout, stderr, err := Run(host, cmd)
	if err != nil {
		err = fmt.Errorf("%s: %w: %s%s", strings.Join(cmd.Args[1:], " "), err, stdout, stderr)
	}
	return stdout, err
}

// Addresses returns n loopback addresses that nobody else is given while this program runs. A test
// calls Address instead.
func Addresses(n int) (addresses []string, err error) {
	for range n {
		port, err := ports.Keep()
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, port.Address())
	}
	return addresses, nil
}

// A Piped is a process that takes orders on its standard input, and answers on its standard output.
// Close ends its input.
type Piped struct {
	*proc.Process
	io.WriteCloser
	io.Reader
}

// StartPiped starts a Piped. Its last answers can still be read after it has ended.
func StartPiped(host Host, cmd *exec.Cmd, log string) (*Piped, error) {
	orders, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	answers, stdout, err := os.Pipe() // the garbage collector closes answers
	if err != nil {
		return nil, err
	}
	defer stdout.Close()
	cmd.Stdout = stdout
	p, err := host.Start(cmd, log)
	if err != nil {
		return nil, err
	}
	return &Piped{p, orders, answers}, nil
}

// PowerOff kills the processes in the network namespace at a path, and their descendants.
func PowerOff(namespace string) error {
	return ending.Until(context.Background(), "the processes in "+namespace+" have ended", func() bool {
		pids := proc.WithDescendants(proc.InNamespace(namespace)) // a task may have a namespace of its own
		killAll(pids)
		return len(pids) == 0
	})
}

func killAll(pids []int) {
	for _, pid := range pids { // first stop all, so that none records the end of another
		_ = syscall.Kill(pid, syscall.SIGSTOP)
	}
	for _, pid := range pids {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
	thaw(pids)
}

// thaw lets killed tasks end. A slave freezes a task to kill it, and may itself be killed before it has
// thawed it. Under cgroup v1 even SIGKILL waits for that.
func thaw(pids []int) {
	for _, pid := range pids {
		groups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
		_, rest, _ := strings.Cut(string(groups), ":freezer:")
		group, _, _ := strings.Cut(rest, "\n")
		for ; len(group) > len("/"); group = filepath.Dir(group) {
			dir := filepath.Join(cgroupsDir, "freezer", group)
			if frozen, _ := os.ReadFile(filepath.Join(dir, "freezer.self_freezing")); string(frozen) == "1\n" {
				_ = os.WriteFile(filepath.Join(dir, "freezer.state"), []byte("THAWED"), 0) // it may be gone
			}
		}
	}
}

// ProcessesOf returns the command lines, by process ID, of the nodes, supervisors and tasks whose
// arguments, program, sandbox or working directory has a path with this prefix.
func ProcessesOf(prefix string) map[int]string {
	found := map[int]string{}
	for _, pid := range proc.Where(func(dir string) bool { return usesPath(dir, prefix) }) {
		found[pid] = commandLine(pid)
	}
	return found
}

func usesPath(procDir, prefix string) bool {
	for _, link := range []string{"cwd", "exe"} {
		if path, _ := os.Readlink(filepath.Join(procDir, link)); strings.HasPrefix(path, prefix) {
			return true
		}
	}
	args, _ := os.ReadFile(filepath.Join(procDir, "cmdline"))
	env, _ := os.ReadFile(filepath.Join(procDir, "environ"))
	return bytes.Contains(args, []byte(prefix)) || strings.HasPrefix(sandboxIn(env), prefix)
}

// sandboxIn returns the host path of the sandbox that a task's environment names, or "".
func sandboxIn(environ []byte) string {
	_, rest, _ := strings.Cut("\x00"+string(environ), "\x00MESOS_SANDBOX=")
	path, _, _ := strings.Cut(rest, "\x00")
	if target, err := os.Readlink(path); err == nil && strings.HasPrefix(path, "/run/") {
		return target
	}
	return path
}

func commandLine(pid int) string {
	args, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return strings.ReplaceAll(string(args), "\x00", " ")
}
