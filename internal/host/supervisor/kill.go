//go:build unix

package supervisor

import (
	"cmp"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/base/retry"
)

// gracePoll is how often the processes that outlive a stopping task are counted.
const gracePoll = 20 * time.Millisecond

// An initProcess is PID 1 of a container's PID namespace.
type initProcess struct {
	*proc
	conn *os.File // init ends when this is closed
}

// kill ends init. The kernel kills the rest of the namespace before init can be reaped.
func (i *initProcess) kill(r *reaper) {
	r.kill(i.proc)
	_ = i.conn.Close()
}

func (s *supervised) stopSignal() syscall.Signal {
	return cmp.Or(syscall.Signal(s.Plan.StopSignal), syscall.SIGTERM)
}

// stop sends the stop signal to the task's process group, which begins the kill grace period. The
// slave times that period and ends it with commandKill. A task that has not started is killed.
func (s *supervised) stop() {
	s.mu.Lock()
	started := s.state.Started
	s.mu.Unlock()
	if !started {
		s.kill()
		return
	}

	s.continueProcesses() // first, because SIGCONT would discard a stop signal such as SIGTSTP
	s.mu.Lock()
	if s.reaper.signalGroup(s.task, s.stopSignal()) {
		s.stopping = true
	}
	s.mu.Unlock()
	s.streams.stopPacing() // or a stalled reader would block a handler that prints
}

// continueProcesses sends SIGCONT to all processes of a started task, so that stopped ones can use
// their grace period. It does nothing during a kill, which stops processes on purpose.
func (s *supervised) continueProcesses() {
	if s.task.ended() {
		return
	}
	all := s.processes()

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.killed {
		return
	}
	for _, id := range all {
		_ = id.Signal(syscall.SIGCONT) // it has ended meanwhile
	}
}

// processes returns those of a task whose first process has not been reaped, without exec commands.
func (s *supervised) processes() []proctree.ID { return processTrees(append(s.orphans(), s.first.PID)) }

// kill kills every process of the container, and keeps its gate shut.
func (s *supervised) kill() {
	s.mu.Lock()
	s.markKilled()
	forkDone := s.forkDone
	s.mu.Unlock()
	if forkDone { // otherwise run sees the mark
		s.killProcesses()
	}
}

// markKilled requires mu.
func (s *supervised) markKilled() {
	if !s.killed {
		s.killed = true
		close(s.cancel)
	}
}

// killProcesses kills the container's processes, and returns false once none was left.
func (s *supervised) killProcesses() bool {
	if s.init != nil {
		s.killNamespace()
		return !s.init.ended()
	}
	found := killTrees(func() (roots []int) {
		for _, p := range s.forked() {
			roots = append(roots, p.pid)
		}
		return append(roots, s.orphans()...)
	})
	// killTrees cannot see a process whose main thread has exited, nor one that awaits its reaping.
	left := found > 0
	for _, p := range s.forked() {
		s.reaper.kill(p)
		left = true
	}
	s.reaper.eachOrphan(func(pid int) {
		if s.owns(pid) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
			left = true
		}
	})
	return left || !proctree.Reaps && proctree.KillTree(0, s.first.PID) > 0
}

// killNamespace stops the task before it kills init. Forks fail as soon as init exits, and a task
// that saw this could exit with a status of its own, which would hide the kill.
func (s *supervised) killNamespace() {
	for _, p := range s.forked() {
		s.reaper.signal(p, syscall.SIGSTOP)
	}
	s.init.kill(s.reaper)
}

// forked returns the task's process and those of exec commands, unless they have been reaped.
func (s *supervised) forked() (procs []*proc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.task != nil && !s.task.ended() {
		procs = append(procs, s.task)
	}
	for p := range s.commands {
		if !p.ended() {
			procs = append(procs, p)
		}
	}
	return procs
}

// orphans returns the container's processes whose parent has ended. In a PID namespace they belong
// to init. Otherwise they belong to the supervisor, among those of its other containers.
func (s *supervised) orphans() (pids []int) {
	if s.init != nil {
		if s.init.ended() {
			return nil
		}
		return inheritedChildren(s.init.pid)
	}
	var others []int
	s.reaper.eachOrphan(func(pid int) {
		if s.owns(pid) {
			pids = append(pids, pid)
		} else {
			others = append(others, pid)
		}
	})
	for _, pid := range others { // reading an environment can block, so the reaper must not wait for it
		if hasVariable(pid, mark(s.Dir)) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// owns reports whether an orphan has this container's session or tag. One that has lost both, and
// the mark in its environment too, is left to supervisor.remove.
func (s *supervised) owns(pid int) bool { return inSession(pid, s.first.PID) || s.first.Tagged(pid) }

func inSession(pid, session int) bool {
	sid, err := unix.Getsid(pid)
	return err == nil && sid == session
}

// awaitGrace waits for the processes that outlive a stopping task, until they end or are killed. A
// shell dies of the stop signal at once, while the program behind it is still shutting down.
//
// Processes that have left the task's group get the stop signal once that group is empty. They do
// not get it earlier, because a server may want to stop its workers itself.
//
// A host's shutdown stops the slave and then signals the tasks itself. That grace lasts until the
// host kills them, or a slave returns.
func (s *supervised) awaitGrace() {
	terminated := s.task.exit.Signal == int(syscall.SIGTERM)
	for signalled := false; ; time.Sleep(gracePoll) {
		s.mu.Lock()
		inGrace := (s.stopping || terminated && len(s.conns) == 0) && !s.killed
		s.mu.Unlock()
		if !inGrace {
			return
		}
		for _, p := range s.forked() { // exec commands must not prolong the grace
			s.reaper.signalGroup(p, syscall.SIGKILL)
		}
		orphans := s.orphans()
		if len(orphans) == 0 && (proctree.Reaps || proctree.SignalTree(0, s.first.PID, 0) == 0) {
			return
		}
		if signalled || syscall.Kill(-s.first.PID, 0) != syscall.ESRCH {
			continue
		}
		signalled = true
		for _, id := range processTrees(orphans) {
			_ = id.Signal(s.stopSignal())
		}
		if !proctree.Reaps {
			proctree.SignalTree(0, s.first.PID, s.stopSignal())
		}
	}
}

// killLeftovers kills what the task has left behind, and returns when no process is left.
func (s *supervised) killLeftovers() {
	if s.init != nil {
		s.killNamespace()
		<-s.init.done
		return
	}
	backoff := retry.Backoff{First: time.Millisecond, Max: time.Second}
	for s.task != nil && s.killProcesses() {
		time.Sleep(backoff.Next())
	}
}
