package executor

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/meros-project/meros/framework/internal/executorhost"
	"github.com/meros-project/meros/internal/base/hidden"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

// A Session is an executor's connection to its slave. Its methods are safe for concurrent use and do
// not block. They copy their arguments, so the caller may reuse those.
type Session struct {
	hostSlot
	cfg   Config
	due   chan func(context.Context) error // the functions of After
	ended <-chan struct{}                  // closed when Run takes no more of them

	trusted bool // see executorhost.Trusted

	mu      sync.Mutex
	conn    *transport.Conn // nil while there is none, or before the subscription is sent
	slave   offer.Slave
	fw      offer.Framework
	info    offer.Executor
	tasks   map[offer.TaskID]*task
	pending []offer.Status // that the slave has not taken over yet, in order
	sent    int            // so many of pending went out on conn
	flight  int            // their bytes
	acked   chan struct{}  // closed when pending shrinks; nil unless somebody waits for that
	updated chan struct{}  // has a token when pending has grown
}

type hostSlot = hidden.Slot

// A task is one that the executor was told to launch and that has not ended.
type task struct {
	policy offer.KillPolicy
	known  bool // an update of it was acknowledged
}

// Slave describes the slave, once it has welcomed the executor.
func (s *Session) Slave() offer.Slave {
	slave, _, _ := s.describe()
	return plain.Clone(slave)
}

// Framework describes the framework, once the slave has welcomed the executor.
func (s *Session) Framework() offer.Framework {
	_, framework, _ := s.describe()
	return plain.Clone(framework)
}

// Info is the executor's own description, with its Data, once the slave has welcomed it.
func (s *Session) Info() offer.Executor {
	_, _, info := s.describe()
	return plain.Clone(info)
}

func (s *Session) describe() (offer.Slave, offer.Framework, offer.Executor) {
	if host := executorhost.Of(&s.hostSlot); host != nil {
		return host.Describe()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.slave, s.fw, s.info
}

// Update reports a task's status. TaskID and State are required; UUID, time and source are filled
// in. The update is kept until the slave has persisted it, and is sent again after a reconnection.
// Update fails for a state that an executor may not report, and if Message, Data and Labels
// together, or Limitation, exceed 64 KiB.
func (s *Session) Update(st offer.Status) error {
	if err := offer.ValidateID("TaskID", string(st.TaskID)); err != nil {
		return fmt.Errorf("executor: update: %w", err)
	}
	switch {
	case !st.State.Valid() || st.State == offer.Staging || st.State == offer.Unreachable || st.State == offer.Unknown || st.State == offer.GoneByOperator:
		return fmt.Errorf("executor: update of task %q: state is %v (allowed: Starting, Running, Killing, or how it ended)", st.TaskID, st.State)
	case message.PayloadSize(&st) > message.MaxUpdateBytes:
		return fmt.Errorf("executor: update of task %q: Message, Data and Labels have %d bytes together (allowed: at most %d)", st.TaskID,
			message.PayloadSize(&st), message.MaxUpdateBytes)
	case offercheck.SizeOfResources(st.Limitation) > message.MaxUpdateBytes:
		return fmt.Errorf("executor: update of task %q: Limitation has %d bytes (allowed: at most %d)", st.TaskID, offercheck.SizeOfResources(st.Limitation),
			message.MaxUpdateBytes)
	}

	if !s.trusted {
		st = plain.Clone(st)
	}
	if host := executorhost.Of(&s.hostSlot); host != nil {
		host.Update(st)
		return nil
	}
	if _, err := rand.Read(st.UUID[:]); err != nil {
		return fmt.Errorf("executor: update: %w", err)
	}
	st.ExecutorID, st.Source, st.Container = s.cfg.Executor, offer.SourceExecutor, nil // the slave knows that best
	if st.Time.IsZero() {
		st.Time = time.Now()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending = append(s.pending, st)
	select {
	case s.updated <- struct{}{}:
	default:
	}
	return nil
}

// sendUpdates sends new updates until ctx ends. It first lets other goroutines run, so that the updates
// of many short tasks share one write.
func (s *Session) sendUpdates(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.updated:
		}
		runtime.Gosched()
		s.flush()
	}
}

// flush sends the updates that wait, and returns the connection.
func (s *Session) flush() *transport.Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pass()
	return s.conn
}

// maxFlight is how many bytes of updates the slave may have at one time without having taken them over: what waits for it has no bound.
const maxFlight = 1 << 20

func sizeOf(st *offer.Status) int {
	return 256 + len(st.TaskID) + message.PayloadSize(st) + offercheck.SizeOfResources(st.Limitation)
}

// next takes what may be sent now of what waits. The result is valid while the lock is held.
func (s *Session) next() []offer.Status {
	begin := s.sent
	for ; s.sent < len(s.pending); s.sent++ {
		size := sizeOf(&s.pending[s.sent])
		if s.flight+size > maxFlight {
			break
		}
		s.flight += size
	}
	return s.pending[begin:s.sent]
}

// pass sends what may be. On a connection that is lost nothing arrives, and it is sent again on the next one.
func (s *Session) pass() {
	if s.conn == nil {
		return
	}
	next := s.next()
	if len(next) == 0 {
		return
	}
	updates, envs := make([]message.ExecutorUpdate, len(next)), make([]message.Envelope, len(next))
	for i := range next {
		updates[i].Status, envs[i].Message = next[i], &updates[i]
	}
	_ = s.conn.Send(envs...)
}

// Message sends at most 1 MiB to the framework. Messages may be lost, and some are dropped if the
// executor keeps sending more than 256 KiB a second. Message fails if the data is too large or the
// slave is not connected.
func (s *Session) Message(data []byte) error {
	if len(data) > message.MaxDataBytes {
		return offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("executor: message: data has %d bytes (allowed: at most %d)", len(data), message.MaxDataBytes))
	}
	if host := executorhost.Of(&s.hostSlot); host != nil {
		return host.Message(plain.Clone(data))
	}
	conn := s.flush() // a message does not overtake updates
	if conn == nil {
		return errors.New("executor: message: the slave is not connected")
	}
	if conn.Congested() { // far beyond the rate that the slave passes on
		return nil
	}
	if err := conn.Send(message.Envelope{Message: &message.ExecutorMessage{Data: data}}); err != nil {
		return fmt.Errorf("executor: message: %w", err)
	}
	return nil
}

// remember notes tasks that were launched, and reduces the slice to those that are new.
func (s *Session) remember(tasks []offer.Task) []offer.Task {
	s.mu.Lock()
	defer s.mu.Unlock()
	fresh := tasks[:0]
	for _, t := range tasks {
		if s.tasks[t.ID] == nil {
			s.tasks[t.ID] = &task{policy: t.Kill}
			fresh = append(fresh, t)
		}
	}
	return fresh
}

func (s *Session) policyOf(id offer.TaskID) offer.KillPolicy {
	s.mu.Lock()
	defer s.mu.Unlock()
	if t := s.tasks[id]; t != nil {
		return t.policy
	}
	return offer.KillPolicy{}
}

// acknowledged drops an update that the slave has taken over.
func (s *Session) acknowledged(m *message.ExecutorAck) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, st := range s.pending {
		if st.UUID != m.UUID || st.TaskID != m.Task {
			continue
		}
		if i < s.sent {
			s.sent--
			s.flight -= sizeOf(&st)
		}
		copy(s.pending[1:], s.pending[:i]) // it is one of the first
		s.pending[0] = offer.Status{}
		s.pending = s.pending[1:]
		if t := s.tasks[m.Task]; t != nil {
			t.known = true
		}
		if st.State.Terminal() {
			delete(s.tasks, m.Task)
		}
		if s.acked != nil {
			close(s.acked)
			s.acked = nil
		}
		return
	}
}

// subscribe announces the executor on a new connection, with what the slave may not know.
func (s *Session) subscribe(conn *transport.Conn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	sub := &message.ExecutorSubscribe{Framework: s.cfg.Framework, Executor: s.cfg.Executor, Token: s.cfg.Token}
	for id, t := range s.tasks {
		if !t.known {
			sub.Tasks = append(sub.Tasks, offer.Task{ID: id})
		}
	}
	s.sent, s.flight = 0, 0
	sub.Updates = s.next() // the others follow as the slave takes these over
	if err := conn.Send(message.Envelope{Message: sub}); err != nil {
		return err
	}
	s.conn = conn
	return nil
}

func (s *Session) disconnected() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn = nil
}

func (s *Session) welcomed(m *message.ExecutorSubscribed) (isFirst bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isFirst = s.info.ID == ""
	s.slave, s.fw, s.info = m.Slave, m.Framework, m.Executor
	return isFirst
}

// waiting returns how many updates the slave has not taken over, and a channel that is closed when that changes.
func (s *Session) waiting() (int, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.acked == nil {
		s.acked = make(chan struct{})
	}
	return len(s.pending), s.acked
}
