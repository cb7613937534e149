package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

// A servingSlave is the part of a light slave that runs tasks, follows names and filters. Endless
// tasks run until they are killed, and others end at once. It has no kernel and no disk, so it
// confirms a guard as soon as it gets it.
type servingSlave struct {
	n        int
	ip       string
	follows  []string
	traffic  *traffic
	stop     context.CancelFunc
	admitted func() // called at the first registration

	mu         sync.Mutex // taken by state, register and take
	id         offer.SlaveID
	conn       *transport.Conn
	welcomedOn *transport.Conn
	tasks      map[offer.TaskID]*servingTask
	serial     uint64
	draining   *offer.Drain
	ports      map[uint16]message.ServicePort
	filter     lightFilter
	services   int    // endless tasks that run
	compared   uint64 // the reign of its last summary
	registered uint64 // the reign of its last registration
}

func (s *servingSlave) state() slaveState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slaveState{ID: s.id, Services: s.services, Admits: int(s.filter.admits()), Compared: s.compared, Registered: s.registered}
}

// traffic counts what all slaves receive and send.
type traffic struct{ messages, endpoints atomic.Int64 }

type servingTask struct {
	message.SlaveTask
	acknowledged bool // its Status
	reason       offer.Reason
}

func newServingSlave(n int, follows []string, t *traffic) *servingSlave {
	return &servingSlave{n: n, ip: fmt.Sprintf("127.1.%d.%d", n>>8, n&255), follows: follows, traffic: t,
		tasks: map[offer.TaskID]*servingTask{}, ports: map[uint16]message.ServicePort{}, filter: newLightFilter()}
}

// send ignores errors, because the next Receive fails too.
func (s *servingSlave) send(m message.Message) {
	s.traffic.messages.Add(1)
	_ = s.conn.Send(message.Envelope{Message: m})
}

func (s *servingSlave) register(conn *transport.Conn, nonce offer.UUID, info offer.Slave) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn = conn
	program := &message.Program{Features: message.AllFeatures &^ message.FeatureUse, Release: message.Release}
	if info.ID == "" {
		s.send(&message.SlaveRegister{Nonce: nonce, Slave: info, Program: program})
		return
	}
	m := &message.SlaveReregister{Slave: info, Last: true, Program: program, Draining: s.draining}
	for _, t := range s.tasks {
		m.Tasks = append(m.Tasks, t.SlaveTask)
	}
	s.send(m)
}

func (s *servingSlave) take(e *message.Envelope) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.traffic.messages.Add(1)
	switch m := e.Message.(type) {
	case *message.SlaveRegistered:
		s.registered = e.Reign
		s.welcomed(m)
	case *message.Ping, *message.Resend:
		s.resend()
	case *message.Launch:
		for _, task := range m.Tasks {
			s.launch(&servingTask{SlaveTask: message.SlaveTask{Framework: m.Framework.ID, Role: m.Role, Task: task}})
		}
		s.reportGuard()
	case *message.StatusAck:
		if t := s.tasks[m.Task]; t != nil && t.Status.UUID == m.UUID {
			s.acknowledged(t)
		}
	case *message.Kill:
		if t := s.tasks[m.Task]; t != nil {
			s.end(t, offer.Killed, m.Reason)
			s.reportGuard()
		}
	case *message.Drain:
		s.draining = m.Config
		for _, t := range s.tasks {
			if m.Config != nil {
				s.end(t, offer.Killed, offer.ReasonSlaveDraining)
			}
		}
		s.reportGuard()
	case *message.TaskReady:
		if t := s.tasks[m.Task]; t != nil && t.Service != nil {
			t.Service = &message.ServiceState{IP: s.ip, Up: t.Service.Up, Ready: m.Ready}
		}
	case *message.Services:
		s.update(m, e.Reign)
	}
}

func (s *servingSlave) welcomed(m *message.SlaveRegistered) {
	if s.welcomedOn == s.conn { // the answer to a repeated registration
		return
	}
	s.welcomedOn = s.conn

	resume := s.id != ""
	if !resume {
		s.admitted()
	}
	s.id = m.ID
	s.send(&message.FollowServices{Run: lightRun, Resume: resume})
	s.send(&message.FollowServices{Begin: true, Follow: s.follows, HeldPorts: message.DigestOfPorts(slices.Collect(maps.Values(s.ports)))})
	if g := s.filter.guard; g.Version > 0 {
		s.send(&message.FollowServices{Guard: &g, Again: true})
	}
	s.resend()
	for _, ref := range m.Reconcile {
		if s.tasks[ref.Task] == nil {
			t := &servingTask{SlaveTask: message.SlaveTask{Framework: ref.Framework, Task: offer.Task{ID: ref.Task}, Latest: offer.Dropped}}
			s.tasks[ref.Task] = t
			s.report(t)
		}
	}
}

func (s *servingSlave) launch(t *servingTask) {
	s.tasks[t.Task.ID], t.Latest = t, offer.Running
	s.report(t)
	if t.Task.Endless {
		s.services++
	}
	if t.Task.Discovery != nil {
		t.Service = &message.ServiceState{IP: s.ip, Up: true}
		s.send(&message.TaskService{Framework: t.Framework, Task: t.Task.ID, State: *t.Service})
	}
}

func (s *servingSlave) end(t *servingTask, state offer.State, reason offer.Reason) {
	if t.Latest.Terminal() {
		return
	}
	if t.Task.Endless {
		s.services--
	}
	t.Latest, t.reason = state, reason
	if t.acknowledged {
		s.report(t)
	}
}

func (s *servingSlave) acknowledged(t *servingTask) {
	t.acknowledged = true
	switch {
	case t.Status.State.Terminal():
		delete(s.tasks, t.Task.ID)
	case t.Latest.Terminal():
		s.report(t)
	case !t.Task.Endless:
		s.end(t, offer.Finished, 0)
	}
}

// report sends a task's latest state as a new status.
func (s *servingSlave) report(t *servingTask) {
	s.serial++
	t.acknowledged = false
	t.Status = offer.Status{TaskID: t.Task.ID, SlaveID: s.id, State: t.Latest, Reason: t.reason, Source: offer.SourceSlave, Time: time.Now()}
	binary.BigEndian.PutUint64(t.Status.UUID[:], uint64(s.n)+1)
	binary.BigEndian.PutUint64(t.Status.UUID[8:], s.serial)
	s.sendStatus(t)
}

func (s *servingSlave) sendStatus(t *servingTask) {
	s.send(&message.StatusUpdate{Framework: t.Framework, Status: new(t.Status), Latest: t.Latest})
}

func (s *servingSlave) resend() {
	for _, t := range s.tasks {
		if !t.acknowledged {
			s.sendStatus(t)
		}
	}
}

// reportGuard sends a new guard if the private tasks have changed.
func (s *servingSlave) reportGuard() {
	var ports []message.GuardedPorts
	for _, id := range slices.Sorted(maps.Keys(s.tasks)) {
		if t := s.tasks[id]; t.Task.Private() && !t.Latest.Terminal() {
			ports = append(ports, message.GuardedPorts{Role: t.Role, Numbers: []uint16{t.Task.Discovery.Ports[0].Number}})
		}
	}
	if s.filter.setPorts(s.ip, ports) {
		s.send(&message.FollowServices{Guard: new(s.filter.guard)})
	}
}

func (s *servingSlave) update(m *message.Services, reign uint64) {
	endpoints := len(m.Ports) + len(m.Guards) + len(m.Confirmed) + len(m.Peers)
	for _, u := range m.Updates {
		endpoints += len(u.Changes)
	}
	s.traffic.endpoints.Add(int64(endpoints))
	if m.Reset && !m.KeepPorts {
		clear(s.ports)
	}
	for _, p := range m.Ports {
		s.ports[p.Port] = p
		if p.Name == "" {
			delete(s.ports, p.Port)
		}
	}
	if answer := s.filter.update(m, s.ip); answer != nil {
		s.send(answer)
	}
	if m.Summary != nil {
		s.compared = reign
	}
}
