package supervisor

import (
	"os"
	"syscall"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/process"
)

// grace is the state of a task's kill grace period. The slave times the period and ends it with
// sayKill. It is guarded by supervisorState.reaping.
type grace struct {
	begun         bool // the task's process group has got the stop signal
	restSignalled bool // so have the processes outside that group
}

// stopSignal returns the signal that asks a plan's task to end.
func stopSignal(plan *isolation.Plan) syscall.Signal {
	if plan.StopSignal == 0 {
		return syscall.SIGTERM
	}
	return syscall.Signal(plan.StopSignal)
}

// stop sends the stop signal to the task's process group. A task that has not started is killed.
func (s *supervisorState) stop() {
	s.mu.Lock()
	started := s.told.Started
	s.mu.Unlock()
	if !started {
		s.killAll()
		return
	}
	sig := stopSignal(s.order.Plan)
	if s.apart {
		sig = syscall.SIGTERM // init translates it
	}
	s.reaping.Lock()
	defer s.reaping.Unlock()
	if !s.reaped { // so that the number is still its own, and its group's
		s.grace.begun = true
		_ = syscall.Kill(-s.first.PID, sig)
	}
}

// inGrace reports whether the processes that outlive the first one may go on running. They may
// between the stop signal and SIGKILL: a shell dies at once, while the program behind it is still
// shutting down. Once the task's process group is empty, the processes that have left it get the
// stop signal too. They do not get it earlier, because a server may want to stop its workers itself.
func (s *supervisorState) inGrace() bool {
	s.mu.Lock()
	killed := s.slain
	s.mu.Unlock()
	s.reaping.Lock()
	defer s.reaping.Unlock()
	if killed || !s.grace.begun || s.apart { // in a PID namespace, init has done the waiting
		return false
	}
	for pid := range s.children { // exec commands must not prolong the grace
		_ = syscall.Kill(-pid, syscall.SIGKILL)
	}
	if !s.grace.restSignalled && syscall.Kill(-s.first.PID, 0) == syscall.ESRCH {
		s.grace.restSignalled = true
		process.SignalTree(os.Getpid(), s.first.PID, stopSignal(s.order.Plan))
	}
	return true
}
