package slave

import (
	"os"
	"sync/atomic"

	"github.com/meros-project/meros/internal/host/services"
	"github.com/meros-project/meros/internal/host/supervisor"
	"github.com/meros-project/meros/isolation/function"
	"github.com/meros-project/meros/isolation/image"
)

// A Func is a task written in Go: func(ctx context.Context, task FuncTask) error. It runs in a
// process of its own, with stdout and stderr in the sandbox. Nil is exit status 0, an error is 1
// and a panic is 2. ctx ends when the task is asked to stop. Package framework/task builds typed
// functions with results on it.
type Func = function.Func

// Funcs are functions by the name that offer.Task.Function uses.
type Funcs = function.Funcs

// A FuncTask describes the task to a Func: the IDs Framework, Task and Container, its Role, its
// Data and the path of its Sandbox. Its methods SetResult and SetProgress send bytes to the framework.
type FuncTask = function.Task

// Supervise must be called first in main of a program that embeds a slave, and in TestMain of tests
// that run real processes. A slave starts copies of its program to supervise tasks, run functions,
// fetch files and answer DNS while it restarts. In such a copy, Supervise does that work and calls
// os.Exit. Otherwise it returns at once. It reads the process's arguments and environment to tell
// which it is.
//
// Supervisors outlive the slave, so a service manager must not kill them. In systemd, set
// KillMode=process.
func Supervise(funcs Funcs) {
	supervising.Store(true)
	if services.IsStandby() {
		if services.RunStandby() != nil { // it has no output; the slave starts another
			os.Exit(1)
		}
		os.Exit(0)
	}
	image.Main()
	supervisor.Main(funcs)
}

// supervising is true if the program calls Supervise, so that a copy of it can be the DNS standby.
var supervising atomic.Bool
