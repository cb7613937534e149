package slurm

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/host/mpi"
)

const (
	chunkSize = 32 << 10
	// drainTimeout is how long a process that has left its task's group may keep the output open in silence.
	drainTimeout = 2 * time.Second
	// exitNotStarted is Slurm's status for a program that does not exist.
	exitNotStarted = 2
)

// runTask runs one task of a step. It is killed if srun goes away.
func (a *agent) runTask(l *link, r *taskRequest) {
	v, argv := variablesOf(convert[string](r.Environment)), convert[string](r.Argv)
	if v[jobFileVariable] != a.local[jobFileVariable] { // srun is on another node
		v["PATH"] = strings.TrimPrefix(v["PATH"], binDirectory(v[jobFileVariable])+":")
		ownTemporary := v["TMPDIR"] // a directory that the script has chosen is kept
		if ownTemporary == v[temporaryVariable] || strings.HasPrefix(ownTemporary, v["MESOS_SANDBOX"]) {
			ownTemporary = ""
		}
		maps.DeleteFunc(v, func(name, _ string) bool { return isLocal(name) })
		a.localize(v)
		v.set("TMPDIR", ownTemporary)
	}
	if v["PATH"] == "" { // as with --export=NONE
		a.extendPath(v)
	}
	if own, is := l.LocalAddr().(*net.TCPAddr); is {
		v.set(deviceVariable, mpi.DeviceOf(own.IP))
	}
	release := a.bindGPUs(v, r.GPUs)
	cmd := &exec.Cmd{Args: argv, Env: v.environ(), Dir: string(r.Directory), SysProcAttr: ownGroup()}
	pipes, err := start(cmd, v["PATH"], r.Limits, *cmp.Or(r.Umask, &a.job.Umask))
	if err != nil {
		release()
		_ = l.send(frame{Stream: 1, Output: fmt.Appendf(nil, "meros: cannot run %s on %s: %v\n", argv[0], a.job.Hosts[a.node], err)})
		_ = l.send(frame{Ended: true, Status: exitNotStarted})
		for l.receive(&frame{}) == nil { // closing with unread input could discard what was sent
		}
		return
	}
	pid := cmd.Process.Pid
	a.change(func() { a.tasks[pid] = time.Time{} })
	var exited atomic.Bool
	var copying sync.WaitGroup
	for stream, pipe := range pipes[1:] {
		copying.Go(func() {
			defer pipe.Close()
			for buffer := make([]byte, chunkSize); ; {
				if exited.Load() {
					_ = pipe.SetReadDeadline(time.Now().Add(drainTimeout))
				}
				n, err := pipe.Read(buffer)
				if err != nil || l.send(frame{Stream: stream, Output: buffer[:n]}) != nil {
					return
				}
			}
		})
	}
	left := make(chan struct{})
	go func() {
		defer close(left)
		defer pipes[0].Close()
		for connected := true; connected; {
			var f frame
			if connected = l.receive(&f) == nil; !connected {
				f = frame{Signal: sigKill}
			}
			switch {
			case f.EOF:
				_ = pipes[0].Close()
			case f.Input != nil:
				go func() {
					_, _ = pipes[0].Write(f.Input) // the task need not read
					_ = l.send(frame{Taken: true})
				}()
			case f.Signal != 0 && !exited.Load():
				a.change(func() { a.signalTask(pid, f.Signal) })
			}
		}
	}()
	go a.killDeadlockedMPI(l, cmd.Process, left)
	_ = cmd.Wait() // ProcessState has the outcome
	exited.Store(true)
	release()
	signalGroup(pid, sigKill) // as in Slurm, nothing outlives its task
	for _, pipe := range pipes[1:] {
		_ = pipe.SetReadDeadline(time.Now().Add(drainTimeout))
	}
	copying.Wait()
	end := frame{Ended: true, Status: cmd.ProcessState.ExitCode()}
	if how := statusOf(cmd); how.Signaled() {
		end.Status, end.Signal = 0, int(how.Signal())
	}
	_ = l.send(end)
	<-left // srun has then written the output
	a.change(func() { delete(a.tasks, pid) })
}

// killDeadlockedMPI watches a task until ended is closed, in case it is mpirun or a daemon of Open MPI.
func (a *agent) killDeadlockedMPI(l *link, task *os.Process, ended <-chan struct{}) {
	if !mpi.AwaitDeadlock(task.Pid, ended) {
		return
	}
	notice := fmt.Appendf(nil, "meros: Open MPI has deadlocked on %s, and is killed\n", a.job.Hosts[a.node])
	_ = l.send(frame{Stream: 1, Output: notice}) // srun may have gone
	_ = task.Kill()
}

// bindGPUs shows a task n of the node's GPUs, those with the fewest other tasks.
func (a *agent) bindGPUs(v variables, n int) (release func()) {
	devices := splitList(a.local["CUDA_VISIBLE_DEVICES"])
	if n == noGPUs && len(devices) > 0 {
		v["CUDA_VISIBLE_DEVICES"] = "" // without the variable, CUDA would use all
		delete(v, "SLURM_GPUS_ON_NODE")
	}
	if n <= 0 || n >= len(devices) {
		return func() {}
	}
	count := func(by int) {
		for _, device := range devices[:n] {
			a.gpuUsers[device] += by
		}
	}
	a.change(func() {
		slices.SortStableFunc(devices, func(x, y string) int { return a.gpuUsers[x] - a.gpuUsers[y] })
		count(1)
	})
	v["CUDA_VISIBLE_DEVICES"] = strings.Join(devices[:n], ",")
	return func() { a.change(func() { count(-1) }) }
}

// lookPath finds a program for a process with that working directory and PATH.
func lookPath(name, directory, path string) (string, error) {
	if strings.Contains(name, "/") {
		return name, nil
	}
	for _, dir := range append(filepath.SplitList(path), ".") {
		if !filepath.IsAbs(dir) {
			dir = filepath.Join(directory, dir)
		}
		if found, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return found, nil
		}
	}
	return "", errors.New("no such file in PATH")
}

// start finds a command's program by its own PATH, starts it, and returns the agent's ends of its three streams.
func start(cmd *exec.Cmd, path string, limits []string, mask int) (pipes []*os.File, err error) {
	if cmd.Path, err = lookPath(cmd.Args[0], cmd.Dir, path); err != nil {
		return nil, err
	}
	setLimits(cmd, limits)

	var theirs [3]*os.File
	for i := 0; i < 3 && err == nil; i++ {
		var ours *os.File
		if ours, theirs[i], err = os.Pipe(); i == 0 {
			ours, theirs[i] = theirs[i], ours
		}
		defer theirs[i].Close()
		pipes = append(pipes, ours)
	}
	if err == nil {
		cmd.Stdin, cmd.Stdout, cmd.Stderr = theirs[0], theirs[1], theirs[2]
		err = startWithUmask(cmd, mask)
	}
	for i := 0; err != nil && i < len(pipes); i++ {
		_ = pipes[i].Close()
	}
	return pipes, err
}
