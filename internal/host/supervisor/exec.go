//go:build unix

package supervisor

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/host/cgrouptree"
	"github.com/meros-project/meros/internal/proto/stream"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

// execName is in the environment of every process of an exec command. Its value identifies the command.
const execName = "MEROS_EXEC"

const (
	// leftoverTimeout bounds the killing of what a command has left behind.
	leftoverTimeout = 5 * time.Second
	// endTimeout is how long a killed command waits to see whether its container is ending too.
	endTimeout = time.Second
	// outputTimeout bounds the wait for a command's output, which a hidden process may keep open.
	outputTimeout = 2 * time.Second
)

// endOfInput is Ctrl-D.
const endOfInput = 4

// An execCommand is a command that runs in a container for one session.
type execCommand struct {
	s    *supervised
	conn *stream.Conn
	mark string // its entry in the environment
	proc *proc

	stdin    *os.File // nil if the command reads nothing
	outputs  []execOutput
	terminal *os.File // if not nil, it is also stdin and the only output
	closed   atomic.Bool
	// abandoned is set if the session has ended before the command, as at a check's timeout.
	abandoned atomic.Bool
}

type execOutput struct {
	kind stream.Kind
	file *os.File
}

// exec runs a command in the container until the command or the session ends.
func (s *supervised) exec(conn *stream.Conn, spec *isolation.ExecSpec) error {
	s.mu.Lock()
	running := s.state.Started && !s.killed && !s.task.ended()
	s.mu.Unlock()
	if !running {
		return errEnded
	}
	x := &execCommand{s: s, conn: conn, mark: fmt.Sprintf("%s=%d.%s", execName, s.execCount.Add(1), s.Dir)}
	defer x.close()
	c, err := x.start(spec)
	if err != nil {
		return x.refuse(err)
	}
	input := stream.NewInput()
	defer input.Close()
	go x.receive(input)
	if why := c.awaitExec("the command ended before it began"); why != "" {
		<-x.proc.done
		return x.refuse(errors.New(why))
	}
	_ = conn.SendJSON(stream.Started, sessionStarted{PID: x.proc.pid})
	if x.stdin != nil {
		go x.forwardInput(input)
	}
	var readers sync.WaitGroup
	var checkOutput []byte
	linger := outputTimeout
	if spec.Quiet {
		linger = 0 // a check's result never waits for its output
		readers.Go(func() { checkOutput = s.streams.readCheckOutput(x.outputs[0].file) })
	} else {
		for _, out := range x.outputs {
			readers.Go(func() { x.forwardOutput(out) })
		}
	}

	<-x.proc.done
	if spec.Quiet && x.proc.exit.Signal == int(syscall.SIGKILL) && !x.abandoned.Load() {
		select { // a health check that died with its container has not failed
		case <-s.task.done:
			return errEnded
		case <-time.After(endTimeout):
		}
	}
	x.kill()
	for _, out := range x.outputs {
		_ = out.file.SetReadDeadline(time.Now().Add(linger))
	}
	readers.Wait()
	s.streams.reportCheck(x.proc.exit, checkOutput)
	_ = conn.SendJSON(stream.Exit, x.proc.exit)
	return nil
}

// start starts the command in the container's namespaces and cgroups, and opens its gate.
func (x *execCommand) start(spec *isolation.ExecSpec) (c *child, err error) {
	s := x.s
	c = &child{reaper: s.reaper, dir: s.Dir, plan: s.execPlan(spec, x.mark), terminal: spec.Terminal != nil, users: s.users}
	thread := livingThread(s.first)
	if c.enter, err = s.openNamespaces(thread.PID); err != nil {
		return nil, fmt.Errorf("look for the container's namespaces: %w", err)
	}
	defer c.enter.close()
	if c.streams, err = x.openStreams(spec, c.plan.User); err != nil {
		closeFiles(c.streams...)
		return nil, err
	}
	if err := c.start(); err != nil {
		return nil, fmt.Errorf("the command: %w", err)
	}
	x.proc = c.proc
	s.mu.Lock()
	s.commands[x.proc] = true
	s.mu.Unlock()
	s.first.Tag(x.proc.pid)
	// The task must be alive after these steps. Otherwise its PID may have named another process's
	// cgroups, or the container's end may have missed the command.
	if err = cgrouptree.Join(x.proc.pid, thread.PID); err == nil && (!thread.Alive() || s.task.ended()) {
		err = errEnded
	}
	if err != nil {
		closeFiles(c.opener, c.reports)
		s.reaper.kill(x.proc)
		<-x.proc.done
		return nil, err
	}
	c.openGate()
	return c, nil
}

// refuse returns the refusal for an error, which may be a result of the container's end.
func (x *execCommand) refuse(err error) error {
	if x.s.task.ended() || !livingThread(x.s.first).Alive() {
		return errEnded
	}
	return refusal{refusedFailed, err.Error()}
}

// execPlan returns the task's plan with another program, and without the steps that create the
// container.
func (s *supervised) execPlan(spec *isolation.ExecSpec, mark string) *isolation.Plan {
	of := s.Plan
	plan := &isolation.Plan{Directory: of.Directory, User: of.User, Umask: of.Umask, Rlimits: of.Rlimits, NoNewPrivileges: of.NoNewPrivileges,
		Capabilities: of.Capabilities, Seccomp: of.Seccomp, ContainerUser: of.ContainerUser, Environment: slices.Clone(of.Environment)}
	plan.Program, plan.Argv = process.Arguments(&spec.Command)
	for _, v := range spec.Command.Environment {
		plan.Setenv(v.Name, v.Value)
	}
	plan.Environment = append(plan.Environment, mark)
	return plan
}

// openStreams opens the command's stdin, stdout and stderr. It returns the child's ends, which the
// caller closes even after an error.
func (x *execCommand) openStreams(spec *isolation.ExecSpec, user *isolation.User) (files []*os.File, err error) {
	if spec.Terminal != nil {
		master, tty, err := openTerminal(*spec.Terminal)
		if err != nil {
			return nil, fmt.Errorf("terminal: %w", err)
		}
		x.terminal, x.stdin = master, master
		x.outputs = []execOutput{{stream.Stdout, master}}
		return []*os.File{tty, tty, tty}, chownTo(user, tty)
	}
	files = make([]*os.File, 3)
	if files[0], x.stdin, err = openInput(spec.Stdin, user); err != nil {
		return files, err
	}
	for i, kind := range outputKinds {
		if spec.Quiet && kind == stream.Stderr { // one pipe keeps the order of a check's lines
			files[2] = files[1]
			break
		}
		out := execOutput{kind: kind}
		out.file, files[1+i], err = openPipe(user)
		x.outputs = append(x.outputs, out)
		if err != nil {
			return files, err
		}
	}
	return files, nil
}

// receive handles the session's frames, and kills the command when the session ends.
func (x *execCommand) receive(input *stream.Input) {
	for {
		kind, body, err := x.conn.Receive()
		switch {
		case err != nil:
		case kind == stream.Stdin:
			err = input.Put(body)
		case kind == stream.Resize && x.terminal != nil:
			rows, columns := stream.Size(body)
			_ = resizeTerminal(x.terminal, offer.TerminalSize{Rows: rows, Columns: columns})
		case kind == stream.Signal && stream.Number(body) > 0:
			x.s.reaper.signalGroup(x.proc, syscall.Signal(stream.Number(body)))
		}
		if err != nil {
			if !x.closed.Load() {
				x.abandoned.Store(true)
				x.kill()
			}
			return
		}
	}
}

// forwardInput passes the input on. At its end it closes the pipe, or types Ctrl-D on a terminal.
func (x *execCommand) forwardInput(input *stream.Input) {
	if input.Copy(x.stdin, x.conn.SendWindow) != nil {
		return
	}
	if x.terminal != nil {
		_, _ = x.stdin.Write([]byte{endOfInput})
		return
	}
	_ = x.stdin.Close()
}

// forwardOutput passes output on until its last writer has gone. A slow session slows the command.
func (x *execCommand) forwardOutput(out execOutput) {
	readOutput(out.file, stream.MaxData, func(b []byte) bool { return x.conn.Send(out.kind, b) == nil })
}

// kill kills the command and the processes that it has left behind. One that has dropped both its
// session and its mark ends with the container.
func (x *execCommand) kill() {
	roots := func() []int {
		pids := slices.DeleteFunc(x.s.orphans(), func(pid int) bool { return !inSession(pid, x.proc.pid) && !hasVariable(pid, x.mark) })
		if !x.proc.ended() {
			pids = append(pids, x.proc.pid)
		}
		return pids
	}
	for end := time.Now().Add(leftoverTimeout); time.Now().Before(end); time.Sleep(time.Millisecond) {
		found := killTrees(roots)
		x.s.reaper.kill(x.proc)
		if !proctree.Reaps {
			found += proctree.KillTree(0, x.proc.pid)
		}
		if found == 0 {
			return
		}
	}
}

func (x *execCommand) close() {
	x.closed.Store(true)
	x.s.mu.Lock()
	delete(x.s.commands, x.proc)
	x.s.mu.Unlock()
	closeFiles(x.stdin)
	for _, out := range x.outputs {
		closeFiles(out.file)
	}
}
