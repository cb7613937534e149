package supervisor

import (
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/host/mpi"
	"github.com/meros-project/meros/isolation/fetch"
	"github.com/meros-project/meros/isolation/function"
)

// The roles in which the host program is started again. A process has a role if both its argv[0]
// and roleVariable name it.
const (
	supervisorName = "meros-supervisor"
	stageName      = "meros-stage"
	functionName   = "meros-function"
	slurmAgentName = jobvars.SlurmAgent // only the meros command has this role, and takes it before Main
	roleVariable   = "MEROS_ROLE"
)

// raceSetting keeps a program that was built with the race detector from sleeping a second at exit.
const raceSetting = "GORACE=atexit_sleep_ms=0"

var (
	entered    atomic.Bool
	registered sync.Map // the set of function names
)

// Main must be called first in main. It returns at once, unless a Runner has started this process
// as a supervisor, an init, a function task or a member of an MPI job. Then it does that work and
// calls os.Exit. It reads the process's arguments and environment to tell which.
func Main(funcs function.Funcs) {
	for name := range funcs {
		registered.Store(name, nil)
	}
	entered.Store(true)
	fetch.Main()
	if len(os.Args) == 0 || os.Getenv(roleVariable) != os.Args[0] {
		return
	}
	if os.Args[0] == functionName {
		os.Exit(runFunction(os.Args[1], funcs))
	}
	if os.Args[0] == mpi.Program {
		_ = os.Unsetenv(roleVariable)
		os.Exit(mpi.Main(os.Args[1:]))
	}
	if os.Args[0] == slurmAgentName {
		fmt.Fprintln(os.Stderr, "meros: a job of sbatch needs a slave that is the meros command, not one that a program embeds")
		os.Exit(127)
	}
	runRole(os.Args[0])
}

// Entered reports whether Main was called in this process. Without it a supervisor would be a
// second copy of the whole host program.
func Entered() bool { return entered.Load() }

// Registered reports whether Main was called with a function of this name.
func Registered(name string) bool {
	_, ok := registered.Load(name)
	return ok
}
