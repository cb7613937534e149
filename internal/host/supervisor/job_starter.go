//go:build unix

package supervisor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/base/outputfile"
	"github.com/meros-project/meros/internal/host/mpi"
	"github.com/meros-project/meros/isolation"
)

// heldOutputFD is the file for standard output, if setUpJob has opened it before it failed. It stays
// open until the starter has its own, so that the reader of a FIFO sees no end in between.
const heldOutputFD = 3

// redirectNotice tells the reader of a job's standard output (0) or error (1) where the rest of it is.
func redirectNotice(stream int, path, host string) string {
	return fmt.Sprintf("meros: standard %s goes to %s on %s\n", [...]string{"output", "error"}[stream], path, host)
}

// isOpenAs reports whether a path leads to an open file, which may be nil.
func isOpenAs(name string, file *os.File) bool {
	named, _ := os.Stat(name) // SameFile is false for nil
	open, _ := file.Stat()
	return os.SameFile(named, open)
}

// runJobStarter is jobvars.Starter. It runs in the container and as the task's user, so it can open
// nothing that the task could not. It returns only if it has not become the command.
func runJobStarter(args []string) (status int) {
	_ = os.Unsetenv(roleVariable)
	syscall.CloseOnExec(heldOutputFD)
	host, _ := os.Hostname()
	fail := func(status int, format string, args ...any) int {
		fmt.Fprintf(os.Stderr, "meros: "+format+"\n", args...)
		return status
	}
	if len(args) < 7 {
		return fail(2, "%s has %d arguments (allowed: 7 or more)", jobvars.Starter, len(args))
	}
	dir, program, argv := args[0], args[5], args[6:]
	if dir != "" {
		if err := syscall.Chdir(dir); errors.Is(err, fs.ErrNotExist) {
			return fail(jobvars.ExitDirectory, "the working directory %s does not exist on %s, or is hidden from tasks: "+
				"the job needs a shared file system", dir, host)
		} else if err != nil {
			return fail(jobvars.ExitDirectory, "user %d cannot enter the working directory %s on %s: %v", os.Getuid(), dir, host, err)
		}
		_ = os.Setenv("PWD", dir)
	}
	inImage := os.Getenv("MESOS_SANDBOX") == isolation.SandboxPath
	var files [2]*os.File
	for i := range files {
		mode, name := args[1+2*i], args[2+2*i]
		if name == "" {
			continue
		}
		if mode == jobvars.Replace && i == 1 && isOpenAs(name, files[0]) { // it has just been replaced
			mode = jobvars.Append
		}
		path, _ := filepath.Abs(name) // only for messages
		var err error
		if files[i], err = outputfile.Open(name, mode); err != nil {
			return fail(jobvars.ExitOutput, "user %d cannot write the output file %s on %s: %v", os.Getuid(), path, host, errors.Unwrap(err))
		}
		if err := outputfile.CheckLasting(files[i], inImage); err != nil {
			return fail(jobvars.ExitOutput, "on %s, %v", host, err)
		}
		fmt.Fprint([...]*os.File{os.Stdout, os.Stderr}[i], redirectNotice(i, path, host))
	}
	for i, file := range files {
		if file == nil {
			continue
		}
		if err := unix.Dup2(int(file.Fd()), 1+i); err != nil {
			return fail(jobvars.ExitOutput, "redirect to %s: %v", file.Name(), err)
		}
	}
	if program == mpi.Program {
		return mpi.Main(argv[1:])
	}
	if program == slurmAgentName {
		path, _ := self() // Exec reports the failure
		_ = os.Setenv(roleVariable, program)
		return fail(exitNotStarted, "%s: %v", program, syscall.Exec(path, argv, os.Environ()))
	}
	path, err := exec.LookPath(program)
	if err != nil && !errors.Is(err, exec.ErrDot) {
		return fail(127, "%s: %v", program, errors.Unwrap(err))
	}
	return fail(exitNotStarted, "%s: %v", program, execProgram(path, argv, os.Environ()))
}
