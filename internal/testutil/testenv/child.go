package testenv

import (
	"errors"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"
)

// ParentVariable is the environment variable from which ExitWithParent reads the test's pid.
const ParentVariable = "MEROS_TEST_PARENT"

// Child returns a command that starts the test binary again, with env added to its environment.
// The code that TestMain runs in the child must call ExitWithParent.
func Child(env ...string) *exec.Cmd {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(append(os.Environ(), ParentEnv()), env...)
	return cmd
}

// ParentEnv returns the entry that Child adds to the environment.
func ParentEnv() string { return ParentVariable + "=" + strconv.Itoa(os.Getpid()) }

// ExitWithParent makes this process exit soon after the test process that ParentVariable names,
// which runs no cleanup if it is killed or times out. Without the variable it does nothing. Both
// processes must be in one PID namespace.
//
// It polls because Pdeathsig exists only on Linux, fires when the starting thread ends, and does
// not reach an executor, whose parent is a supervisor.
func ExitWithParent() {
	pid, err := strconv.Atoi(os.Getenv(ParentVariable))
	if err != nil {
		return
	}
	go func() {
		for !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			time.Sleep(100 * time.Millisecond)
		}
		os.Exit(1)
	}()
}
