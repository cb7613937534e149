package runner

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"runtime"
	"slices"
	"strconv"
	"syscall"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

// Processes is a Runtime that starts commands with os/exec. It isolates nothing but users.
type Processes struct{}

// Enforces implements Runtime. Tasks that ask for an image, a network or a mount go to other slaves.
func (Processes) Enforces() []isolation.Feature {
	return []isolation.Feature{isolation.FeatureFiles, isolation.FeaturePersistentVolumes}
}

// Owner implements Runtime. The slave refuses the task if it has no root and this is another user.
func (Processes) Owner(spec *isolation.Spec) (*isolation.User, error) {
	if spec.User == "" && os.Geteuid() != 0 {
		return nil, nil
	}
	account, err := user.Lookup(cmp.Or(spec.User, "nobody"))
	if err != nil {
		return nil, err
	}
	uid, _ := strconv.Atoi(account.Uid) // they are numbers on Linux
	gid, _ := strconv.Atoi(account.Gid)
	if uid == 0 {
		return nil, fmt.Errorf("user %q: is root (allowed: any other user)", spec.User)
	}
	return &isolation.User{UID: uid, GID: gid}, nil
}

// Start implements Runtime.
func (p Processes) Start(ctx context.Context, spec *isolation.Spec, stdout, stderr *os.File) (func() offer.Exit, error) {
	owner, err := p.Owner(spec)
	if err != nil {
		return nil, err
	}
	program, argv := process.Arguments(spec.Command)
	cmd := exec.CommandContext(ctx, cmp.Or(program, argv[0]))
	cmd.Args = argv
	cmd.Dir = spec.Sandbox
	cmd.Stdout, cmd.Stderr = stdout, stderr
	cmd.Env = []string{"PATH=" + process.DefaultPath}
	for _, v := range slices.Concat(spec.Environment, spec.Command.Environment) {
		cmd.Env = append(cmd.Env, v.Name+"="+v.Value)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if owner != nil && owner.UID != os.Geteuid() {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(owner.UID), Gid: uint32(owner.GID)}
	}
	started, exit := make(chan error), make(chan offer.Exit, 1)
	go func() {
		// Pdeathsig fires when the starting thread ends, so keep other goroutines off that thread.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		err := cmd.Start()
		started <- err
		if err == nil {
			exit <- awaitExit(cmd)
		}
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return func() offer.Exit { return <-exit }, nil
}

// awaitExit waits for a command to end, and kills the children that it has left.
func awaitExit(cmd *exec.Cmd) offer.Exit {
	_ = cmd.Wait() // ProcessState says how it ended
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	if status := cmd.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() {
		return offer.Exit{Signal: int(status.Signal())}
	}
	return offer.Exit{Code: cmd.ProcessState.ExitCode()}
}
