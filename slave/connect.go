package slave

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/internal/slavecore"
	"github.com/meros-project/meros/internal/transport"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

// The pause between two attempts to reach the leader. It is short because a failed leader's successor wants its slaves back at once,
// and random because all of them come at the same time.
const (
	minPause = 20 * time.Millisecond
	maxPause = 200 * time.Millisecond
	// farewell is how long the last messages may take to be written.
	farewell = 2 * time.Second
)

// A link is the connection to the master.
type link struct {
	mu      sync.Mutex
	n       uint64
	conn    *transport.Conn
	refusal *offer.Refusal // why it was dropped
}

// current returns the connection with this number, nil if it is not the current one.
func (l *link) current(n uint64) *transport.Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n != l.n {
		return nil
	}
	return l.conn
}

// set makes conn the current connection and returns its number.
func (l *link) set(conn *transport.Conn) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.n++
	l.conn, l.refusal = conn, nil
	return l.n
}

// unset forgets the current connection and returns why it was dropped, if it was.
func (l *link) unset() *offer.Refusal {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn = nil
	return l.refusal
}

// drop ends the current connection; the reader notices.
func (l *link) drop(r *offer.Refusal) {
	l.mu.Lock()
	conn := l.conn
	l.refusal = r
	l.mu.Unlock()
	if conn == nil {
		return
	}
	if r != nil {
		conn.Refuse(r)
		return
	}
	conn.CloseAfterFlush(time.Second)
}

// finish lets what was sent go out and ends the connection.
func (l *link) finish() {
	l.mu.Lock()
	conn := l.conn
	l.mu.Unlock()
	if conn != nil {
		conn.CloseAfterFlush(farewell)
		<-conn.Done()
	}
}

// spareEvents are what slaves put the events of a frame into.
var spareEvents transport.Spare[slavecore.Event]

// connect keeps a connection to the leader until ctx ends. An error ends the slave.
func (s *Slave) connect(ctx context.Context) error {
	pauses := 0
	var trouble transport.Complaint
	for ctx.Err() == nil {
		leader, err := s.detector.Detect(ctx, election.Peer{})
		if err == nil {
			err = s.checkCluster(ctx, leader.Address)
		}
		if errors.Is(err, errOtherCluster) {
			return err
		}
		if err == nil {
			var answered bool
			answered, err = s.attend(ctx, leader)
			if answered {
				pauses = 0
				trouble.Over()
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		trouble.Failed(s.cfg.Logger, "not connected to the leader", fmt.Sprint(err), "leader", leader.Address)
		limit := min(minPause<<min(pauses, 8), maxPause)
		switch {
		case errors.Is(err, &offer.Refusal{Reason: offer.ReasonWrongCluster}):
			limit = 50 * maxPause // this will not pass soon
		case errors.Is(err, &offer.Refusal{Reason: offer.ReasonInternal}):
			limit = 1000 * maxPause // what brought one master down must not go on to the next
		}
		pauses++
		pause(ctx, minPause/2+rand.N(limit))
	}
	return nil
}

// attend connects to the leader and passes on what it says until the connection ends or somebody else leads. answered says that the
// leader said anything.
func (s *Slave) attend(ctx context.Context, leader election.Peer) (answered bool, err error) {
	nc, err := s.dialer.Dial(ctx, leader.Address, transport.Node)
	if err != nil {
		return false, err
	}
	conn := transport.NewConn(nc, transport.ConnConfig{MaxQueueBytes: 64 << 20, MaxQueueMessages: 1 << 20})
	if s.cfg.Advertise == "" && s.listener != nil && onlyHere(s.listener.Addr(), nc.LocalAddr(), nc.RemoteAddr()) {
		s.lonely.Do(func() {
			s.cfg.Logger.Warn("the slave advertises an address that other hosts cannot reach; set Listen or Advertise",
				"address", s.listener.Addr(), "master", leader.Address)
		})
	}
	n := s.master.set(conn)
	watchCtx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(watchCtx, func() { conn.CloseAfterFlush(farewell) })
	var wg sync.WaitGroup
	wg.Go(func() {
		if _, err := transport.Successor(watchCtx, s.detector, leader, conn); err == nil {
			_ = conn.Close() // at once: this one may hang, or be cut off and not notice by itself
		}
	})
	wg.Go(func() { s.watchAddress(watchCtx, nc.LocalAddr(), conn) })
	defer wg.Wait()
	defer cancel()
	defer stop()
	defer conn.Close()
	if err := s.loop.Post(ctx, slavecore.Connected{Conn: n, Address: s.reachedAt(nc.LocalAddr()), IP: s.taskIP(nc.LocalAddr())}); err != nil {
		return false, err
	}
	var envs []message.Envelope
	var events []slavecore.Event
	defer s.leader.Store(nil)
	suspends := newSuspendWatch(process.Clock)
	for {
		if envs, err = conn.Receive(envs); err != nil {
			break
		}
		if err = suspends.check(envs); err != nil {
			break
		}
		if l := leaderOf(envs); l != nil {
			err = offer.Refuse(offer.ReasonNotLeader, "slave: "+leader.Address+" does not lead")
			break
		}
		if !answered {
			answered = true
			s.leader.Store(&leader.Address)
			wg.Go(func() { s.learnPolicy(watchCtx) })
		}
		events = spareEvents.Room(events, len(envs))
		for _, env := range envs {
			if m, ok := env.Message.(*message.SlaveRegistered); ok && m.PingLimit > 0 {
				conn.ExpectWithin(m.PingLimit)
			}
			events = append(events, slavecore.FromMaster{Conn: n, Envelope: env})
		}
		if err = s.loop.PostAll(ctx, events); err != nil {
			break
		}
		envs, events = transport.Envelopes.Emptied(envs), spareEvents.Emptied(events)
	}
	refusal := s.master.unset()
	if ctx.Err() != nil {
		return answered, err
	}
	if refusal != nil {
		err = refusal
		answered = false
	}
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
		s.cfg.Logger.Warn("disconnected from the master", "master", leader.Address, "err", err)
	}
	if f := s.cfg.Observer.Disconnected; f != nil {
		f(refusal)
	}
	if posted := s.loop.Post(ctx, slavecore.Disconnected{Conn: n}); posted != nil {
		return answered, posted
	}
	return answered, err
}

// reachedAt is the address to tell a master that is reached from local, empty if it does not depend on that.
func (s *Slave) reachedAt(local net.Addr) string {
	tcp, ok := local.(*net.TCPAddr)
	if !ok || s.port == "" {
		return ""
	}
	return net.JoinHostPort(tcp.IP.String(), s.port)
}

// onlyHere reports whether own is a loopback address, and the connection one to another machine.
func onlyHere(own, local, remote net.Addr) bool {
	at, _ := own.(*net.TCPAddr)
	here, _ := local.(*net.TCPAddr)
	there, _ := remote.(*net.TCPAddr)
	return at != nil && here != nil && there != nil && at.IP.IsLoopback() && !there.IP.IsLoopback() && !there.IP.Equal(here.IP)
}

// addressEvery is how often a slave looks whether it still has the address that its connection began with.
const addressEvery = 5 * time.Second

// watchAddress ends the connection when this machine has lost the address at its own end: nothing arrives any more, and nobody would say so for
// longer than a master waits for a slave.
func (s *Slave) watchAddress(ctx context.Context, local net.Addr, conn *transport.Conn) {
	tcp, ok := local.(*net.TCPAddr)
	if !ok || s.cfg.Network != nil {
		return
	}
	for {
		if pause(ctx, addressEvery); ctx.Err() != nil {
			return
		}
		try, err := net.ListenUDP("udp", &net.UDPAddr{IP: tcp.IP, Zone: tcp.Zone})
		if err == nil {
			_ = try.Close()
		}
		if errors.Is(err, syscall.EADDRNOTAVAIL) {
			s.cfg.Logger.Warn("this machine's address has changed", "was", tcp.IP)
			_ = conn.Close()
			return
		}
	}
}

// leaderOf finds the answer of a master that does not lead.
func leaderOf(envs []message.Envelope) *message.Leader {
	for _, e := range envs {
		if l, ok := e.Message.(*message.Leader); ok {
			return l
		}
	}
	return nil
}
