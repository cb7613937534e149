//go:build unix

package supervisor

import (
	"bufio"
	"encoding/json"
	"errors"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/isolation/process"
)

// gateTimeout is how long the first process waits at its gate while no slave is connected. Then it
// is killed, and a slave that returns finds a failed start.
const gateTimeout = 15 * time.Minute

// A supervised is a supervisor's side of one container. Other containers share the process, so it
// must leave no descriptor or goroutine behind.
type supervised struct {
	assignment
	reaper  *reaper
	streams taskStreams

	began  time.Duration  // by process.Clock; no process of the container is older
	cancel chan struct{}  // closed when killed is set
	lease  *leaseWatchdog // nil without a lease

	// These fields belong to run until forkDone is set, and then do not change.
	task  *proc        // nil if it could not be forked
	first proctree.ID  // of task
	init  *initProcess // nil without a PID namespace
	users *os.File     // the container's user namespace, kept for exec; nil without one

	sessionGroup sync.WaitGroup
	execCount    atomic.Uint64
	shutdownAt   atomic.Pointer[time.Time] // when the supervisor last got SIGTERM; nil if never

	mu       sync.Mutex
	forkDone bool // the first process exists, and state is valid
	state    state
	atGate   *child            // nil once the gate is open, or the process has ended
	stopping bool              // the task has got its stop signal
	warned   bool              // the task has got the warning of its time limit
	killed   bool              // everything is being killed
	ended    bool              // the result is recorded; no connection or session may begin
	conns    map[net.Conn]bool // all open connections; true for those that get the state
	sessions int
	commands map[*proc]bool // the processes of exec sessions
}

func newSupervised(r *reaper) *supervised {
	return &supervised{reaper: r, began: process.Clock(), cancel: make(chan struct{}),
		conns: map[net.Conn]bool{}, commands: map[*proc]bool{}}
}

// run starts the task, and returns how it ended once no process of the container is left. conn
// leads to the slave that sent the assignment.
func (s *supervised) run(conn net.Conn, lines *bufio.Reader, listener net.Listener) exitReport {
	defer s.killLeftovers()
	if s.Leased {
		var err error
		if s.lease, err = newLeaseWatchdog(s.LeaseUntil); err != nil {
			return exitReport{Failed: "lease: " + err.Error()}
		}
		if s.lease.expired() {
			return exitReport{Failed: "its lease ran out before it was started", Expired: true}
		}
		go s.enforceLease()
	}
	// Kills and renewals are served from here on, because the mounts may take long.
	s.addConn(conn)
	go func() {
		s.serve(conn, lines)
		if s.Tied && !s.hasEnded() { // later connections may come and go
			s.kill()
		}
	}()
	go s.accept(listener)
	c, err := s.forkTask()
	if err != nil {
		return exitReport{Failed: err.Error(), startCause: causeOf(err), Expired: s.lease.expired()}
	}
	s.mu.Lock()
	s.forkDone, s.atGate, s.state = true, c, state{Process: s.first}
	s.broadcastState()
	killed := s.killed
	s.mu.Unlock()
	if killed {
		s.killProcesses()
	}
	failed := s.awaitStart(c)
	<-s.task.done
	s.awaitGrace()
	s.mu.Lock()
	signalled := s.stopping
	s.mu.Unlock()
	return exitReport{Exit: s.task.exit, Failed: failed, Expired: s.endedByLease(s.task.exit, failed), Unsignalled: !signalled,
		CPUTime: s.task.cpuTime, PeakMemory: s.task.peakMemory, startCause: c.cause}
}

// forkTask starts the container's first process, which waits at its gate, and records it.
func (s *supervised) forkTask() (c *child, err error) {
	if s.users, err = newUserNamespace(s.Plan); err != nil {
		return nil, err
	}
	c = &child{reaper: s.reaper, dir: s.Dir, plan: s.Plan, function: s.Function, users: s.users, lastPID: s.LastPID, cancel: s.cancel}
	if c.streams, err = s.openStreams(); err == nil && s.Function != "" {
		c.data, err = anonymousFile(s.Dir, "data", s.Data)
	}
	if err != nil {
		closeFiles(c.streams...)
		return nil, err
	}
	c.terminal, s.Data = s.streams.terminal != nil, nil
	err = c.start()
	s.task, s.init = c.proc, c.init
	if err != nil {
		return nil, err
	}
	if s.first, err = proctree.Identify(s.task.pid); err != nil { // it has ended already
		s.first = proctree.ID{PID: s.task.pid, Boot: proctree.BootID()}
	} else {
		s.first.Tag(s.task.pid)
		raiseOOMScore(s.task.pid)
	}
	if s.init != nil {
		s.first.Tag(s.init.pid)
	}
	if err := appendRecord(s.Dir, processKind, s.first); err != nil {
		closeFiles(c.opener, c.reports)
		return nil, err
	}
	s.Plan.Mounts = nil // they may hold secrets, and exec commands do not need them
	return c, nil
}

// awaitStart waits until the first process has become the task, or returns why it has not.
func (s *supervised) awaitStart(c *child) (failed string) {
	timer := s.abandonLater()
	failed = c.awaitExec("the first process ended before it became the task")
	s.mu.Lock()
	defer s.mu.Unlock()
	s.atGate = nil
	timer.Stop()
	if failed == "" {
		s.state.Started = true
		s.broadcastState()
	}
	return failed
}

// abandonLater kills a first process that is still at its gate after GateTimeout, unless a slave is
// connected. In that case it waits again.
func (s *supervised) abandonLater() (timer *time.Timer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	timer = time.AfterFunc(s.GateTimeout, func() {
		s.mu.Lock()
		waiting, connected := s.atGate != nil, len(s.conns) > 0
		if waiting && connected {
			timer.Reset(s.GateTimeout)
		}
		if waiting && !connected {
			s.markKilled()
		}
		s.mu.Unlock()
		if waiting && !connected {
			s.kill()
		}
	})
	return timer
}

// openGate lets the first process go on, unless it was killed or its lease has expired.
func (s *supervised) openGate() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.atGate != nil && !s.killed && !s.lease.expired() {
		s.atGate.openGate()
		s.atGate = nil
	}
}

// accept serves restarted slaves and sessions until the listener is closed.
func (s *supervised) accept(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // out of descriptors, say
			time.Sleep(100 * time.Millisecond)
		case s.addConn(conn):
			go s.serve(conn, bufio.NewReader(conn))
		default:
			_ = conn.Close()
		}
	}
}

// addConn registers a connection and sends it the state. It returns false if the container has ended.
func (s *supervised) addConn(conn net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return false
	}
	s.conns[conn] = true
	if s.forkDone {
		s.sendState(conn)
	}
	return true
}

// broadcastState requires mu.
func (s *supervised) broadcastState() {
	for conn, wantsState := range s.conns {
		if wantsState {
			s.sendState(conn)
		}
	}
}

// sendState requires mu. It does not block: a connection gets two short lines at most.
func (s *supervised) sendState(conn net.Conn) {
	line, _ := json.Marshal(s.state)
	_, _ = conn.Write(append(line, '\n')) // a slave that has gone will connect again
}

// serve carries out a connection's commands until it is closed.
func (s *supervised) serve(conn net.Conn, lines *bufio.Reader) {
	defer func() {
		s.mu.Lock()
		delete(s.conns, conn)
		s.mu.Unlock()
		_ = conn.Close()
	}()
	for {
		line, err := lines.ReadSlice('\n')
		if err != nil {
			return
		}
		switch command, argument, _ := strings.Cut(strings.TrimSpace(string(line)), " "); command {
		case commandSession:
			s.serveSession(conn, lines)
			return
		case commandProgram:
			sendProgram(conn)
			return
		case commandGo:
			s.openGate()
		case commandTerm:
			s.stop()
		case commandKill:
			s.kill()
		case commandSignal:
			s.signal(argument)
		case commandLease:
			s.renewLease(argument)
		}
	}
}

func (s *supervised) hasEnded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ended
}

// close releases what an ended container still holds, which ends its goroutines.
func (s *supervised) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for conn := range s.conns {
		_ = conn.Close()
	}
	s.lease.close()
	closeFiles(s.users, s.streams.stdin)
}
