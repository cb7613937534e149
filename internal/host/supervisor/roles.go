//go:build unix

package supervisor

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/isolation/process"
)

// initName is the role, and the process name, of a PID namespace's init.
const initName = "meros-init"

// userNamespaceArgument tells a supervisor that it runs in a user namespace of its own.
const userNamespaceArgument = "user-namespace"

// runRole does the work of a process that was started in one of this package's roles, and exits.
// It returns if the role is another.
func runRole(role string) {
	switch role {
	case supervisorName:
		nameProcess(role)
		// In a user namespace, capabilities protect the supervisor from its tasks. It stays dumpable
		// there, because it could not write to its children's files in /proc otherwise.
		if len(os.Args) < 2 || os.Args[1] != userNamespaceArgument {
			protectMemory()
		}
		os.Exit(runSupervisor())
	case initName:
		nameProcess(role)
		protectMemory()
		os.Exit(runInit())
	case jobvars.Starter:
		os.Exit(runJobStarter(os.Args[1:]))
	case stageName:
		os.Exit(runStage())
	}
}

// roleEnvironment is the whole environment of a supervisor or an init. Tests extend it.
var roleEnvironment = func(role string) []string {
	return []string{roleVariable + "=" + role, "GOMAXPROCS=2", "GOGC=50", raceSetting, "PATH=" + process.DefaultPath}
}

// startSupervisorProcess starts the host program as a supervisor. It runs the sealed copy in
// memory, or the program's file where memory cannot be executed.
func startSupervisorProcess(files []*os.File, userNamespace bool) (p *os.Process, err error) {
	args := []string{supervisorName}
	attr := &os.ProcAttr{Dir: "/", Files: files, Env: roleEnvironment(supervisorName), Sys: &syscall.SysProcAttr{Setsid: true}}
	if userNamespace {
		args = append(args, userNamespaceArgument)
		enterOwnUserNamespace(attr.Sys)
	}
	if sealed, why := sealedProgram(); why == nil {
		p, err = os.StartProcess(sealed, args, attr)
		if !errors.Is(err, fs.ErrPermission) {
			return p, err
		}
	}
	program, err := self()
	if err != nil {
		return nil, err
	}
	return os.StartProcess(program, args, attr)
}
