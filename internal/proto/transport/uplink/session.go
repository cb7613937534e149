package uplink

import (
	"context"
	"sync"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

// A Session is a connection to the leader. It ends when another master leads.
type Session struct {
	// Conn is for sending and closing. Read with the session's Receive.
	Conn *transport.Conn

	link   *Link
	leader string
	stop   context.CancelFunc
	wg     sync.WaitGroup
}

// Connect returns a session on which the slave can register. Close it when done.
func (l *Link) Connect(ctx context.Context, leader election.Peer) (*Session, error) {
	nc, err := l.Dialer.DialLeader(ctx, l.detector, leader)
	if err != nil {
		return nil, err
	}
	conn := transport.NewConn(nc, transport.ConnConfig{MaxQueueBytes: transport.UplinkQueueBytes, Shed: transport.ShedBestEffort})

	s := &Session{Conn: conn, link: l, leader: leader.Address}
	ctx, s.stop = context.WithCancel(ctx)
	s.wg.Go(func() {
		if _, err := transport.Successor(ctx, l.detector, leader, s.Conn); err == nil {
			_ = s.Conn.Close() // without a flush: the old leader may hang or be partitioned
		}
	})
	return s, nil
}

// Receive returns the leader's next messages in buffer, which must be empty. A redirect is a refusal
// with ReasonNotLeader.
func (s *Session) Receive(buffer []message.Envelope) ([]message.Envelope, error) {
	envs, err := s.Conn.Receive(buffer)
	if err != nil {
		return nil, err
	}
	for _, env := range envs {
		if _, ok := env.Message.(*message.Leader); ok {
			return nil, offer.Refuse(offer.ReasonNotLeader, "slave: "+s.leader+" does not lead")
		}
		if m, ok := env.Message.(*message.SlaveRegistered); ok && m.PingLimit > 0 {
			s.Conn.ExpectWithin(m.PingLimit)
		}
	}
	s.link.contact.record(envs)
	return envs, nil
}

// Close closes the connection without a flush, and waits for the session's goroutines.
func (s *Session) Close() {
	_ = s.Conn.Close()
	s.stop()
	s.wg.Wait()
}
