package raft

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/base/silence"
)

const (
	handshakeTimeout = 5 * time.Second
	dialTimeout      = 2 * time.Second // for each round trip
	maxHandshakes    = 64              // in progress at once; further connections are closed
	maxPerPeer       = 16              // connections from one master; the library keeps about three
)

var errStreamClosed = errors.New("raft: the elector has stopped")

// A stream is the library's hraft.StreamLayer. Every connection that it hands out has passed the
// handshake, and a scanner checks all that is read from it. After Close it has no connection and
// makes none, which fencingStore relies on.
type stream struct {
	self        hraft.ServerAddress
	listener    net.Listener
	dialer      func(ctx context.Context, address string) (net.Conn, error)
	handshaker  *handshaker
	finder      *memberFinder // set before the first Dial, or nil
	maxSnapshot int64
	log         hclog.Logger // limits repeats
	onRejected  func(error)  // called when a peer reports this node as rolled back or expelled

	ctx            context.Context
	cancel         context.CancelFunc
	accepted       chan net.Conn
	tasks          sync.WaitGroup // the accept loop, handshakes, and handlers of accepted connections
	handshakeSlots chan struct{}
	hungUp         chan struct{} // has a token when the last accepted connection of a node has closed

	mu      sync.Mutex
	closed  bool
	conns   map[net.Conn]struct{}
	inbound map[string]int // accepted connections by node
}

func newStream(self string, l net.Listener, dial func(context.Context, string) (net.Conn, error), hs *handshaker,
	maxSnapshot int64, log *slog.Logger, onRejected func(error)) *stream {
	ctx, cancel := context.WithCancel(context.Background())
	s := &stream{
		self: hraft.ServerAddress(self), listener: l, dialer: dial, handshaker: hs, maxSnapshot: maxSnapshot, log: newHCLogger(log), onRejected: onRejected,
		ctx: ctx, cancel: cancel, accepted: make(chan net.Conn), handshakeSlots: make(chan struct{}, maxHandshakes),
		conns: map[net.Conn]struct{}{}, inbound: map[string]int{}, hungUp: make(chan struct{}, 1),
	}
	if l != nil {
		s.tasks.Go(s.acceptLoop)
	}
	return s
}

// acceptLoop accepts connections until the listener or the stream is closed.
func (s *stream) acceptLoop() {
	backoff := retry.Backoff{First: 5 * time.Millisecond, Max: time.Second}
	for {
		conn, err := s.listener.Accept()
		if err != nil {
			if s.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			s.log.Warn("raft: accept failed", "err", err) // for example, out of file descriptors
			if !backoff.Wait(s.ctx) {
				return
			}
			continue
		}
		backoff.Reset()
		select {
		case s.handshakeSlots <- struct{}{}:
			s.tasks.Go(func() { s.acceptHandshake(conn) })
		default:
			_ = conn.Close()
		}
	}
}

// track registers conn for Close. If the stream is closed already, it closes conn and reports
// false.
func (s *stream) track(conn net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = conn.Close()
		return false
	}
	s.conns[conn] = struct{}{}
	return true
}

func (s *stream) untrack(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, conn)
}

// acceptHandshake performs the handshake on an accepted connection and passes the connection to the
// library. It releases the handshake slot that its caller took.
func (s *stream) acceptHandshake(conn net.Conn) {
	if !s.track(conn) {
		<-s.handshakeSlots
		return
	}
	_ = conn.SetDeadline(time.Now().Add(handshakeTimeout))
	other, err := s.handshaker.accept(conn)
	<-s.handshakeSlots
	if err == nil && !s.countInbound(other.Node) {
		err = errors.New("too many connections from node " + other.Node)
	}
	if err != nil {
		s.untrack(conn)
		_ = conn.Close()
		if s.ctx.Err() == nil && !errors.Is(err, io.EOF) && !errors.Is(err, errUndecided) {
			s.log.Warn("raft: connection refused", "from", remoteAddress(conn), "err", err)
		}
		return
	}
	_ = conn.SetDeadline(time.Time{})
	c := &peerConn{scannedConn: s.wrapWithScanner(conn, true), stream: s, node: other.Node, inbound: true}
	s.tasks.Add(1) // until the library's handler closes it
	select {
	case s.accepted <- c:
	case <-s.ctx.Done():
		_ = c.Close()
	}
}

// countInbound counts a connection from node, or reports false if the node has maxPerPeer already.
func (s *stream) countInbound(node string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inbound[node] >= maxPerPeer {
		return false
	}
	s.inbound[node]++
	return true
}

func (s *stream) connectedFrom(node string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inbound[node] > 0
}

func (s *stream) wrapWithScanner(conn net.Conn, requests bool) *scannedConn {
	return &scannedConn{
		Conn: conn,
		scan: scanner{requests: requests, maxSnapshot: s.maxSnapshot},
		refused: func(err error) {
			s.log.Warn("raft: connection closed", "from", remoteAddress(conn), "err", err)
		},
	}
}

func remoteAddress(conn net.Conn) string {
	if a := conn.RemoteAddr(); a != nil {
		return a.String()
	}
	return "unknown"
}

// Accept implements net.Listener for the library.
func (s *stream) Accept() (net.Conn, error) {
	select {
	case c := <-s.accepted:
		return c, nil
	case <-s.ctx.Done():
		return nil, errStreamClosed
	}
}

// Addr implements net.Listener. It returns the address that this master advertises.
func (s *stream) Addr() net.Addr { return streamAddr(s.self) }

type streamAddr string

func (streamAddr) Network() string  { return "tcp" }
func (a streamAddr) String() string { return string(a) }

// Dial implements hraft.StreamLayer. target comes from peerTarget.
func (s *stream) Dial(target hraft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	id, recorded, timeFactor := splitPeerTarget(target)
	conn, err := s.finder.dial(id, recorded, func(id, address string) (net.Conn, error) { return s.dialMember(id, address, timeout) })
	if err != nil || timeFactor == 1 {
		return conn, err
	}
	return stretchedConn{conn, timeFactor}, nil
}

// A stretchedConn multiplies the time until each deadline.
type stretchedConn struct {
	net.Conn
	factor int
}

func (c stretchedConn) SetDeadline(t time.Time) error {
	if !t.IsZero() {
		t = time.Now().Add(time.Until(t) * time.Duration(c.factor))
	}
	return c.Conn.SetDeadline(t)
}

func (s *stream) dialMember(id, address string, timeout time.Duration) (net.Conn, error) {
	if s.dialer == nil {
		return nil, errors.New("raft: Env.Dial is nil, so this master cannot have peers")
	}
	ctx, cancel := silence.Limit(s.ctx, min(timeout, dialTimeout))
	defer cancel()
	conn, err := s.dialer(ctx, address)
	if err != nil {
		return nil, err
	}
	if !s.track(conn) {
		return nil, errStreamClosed
	}
	_ = conn.SetDeadline(time.Now().Add(dialTimeout))
	other, err := s.handshaker.dial(conn, id, address)
	if err != nil {
		s.untrack(conn)
		_ = conn.Close()
		if other.Refusal != "" && (other.RolledBack || other.Expelled) {
			s.onRejected(err)
		}
		return nil, err
	}
	_ = conn.SetDeadline(time.Time{})
	return &peerConn{scannedConn: s.wrapWithScanner(conn, false), stream: s, node: other.Node}, nil
}

// Close closes the listener and every connection. It may be called more than once.
func (s *stream) Close() error {
	s.cancel()
	var err error
	if s.listener != nil {
		err = s.listener.Close()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for c := range s.conns {
		_ = c.Close()
	}
	clear(s.conns)
	return err
}

// A peerConn is a connection that the library owns.
type peerConn struct {
	*scannedConn
	stream  *stream
	node    string
	inbound bool
	once    sync.Once
}

func (c *peerConn) Close() error {
	err := c.scannedConn.Close()
	c.once.Do(func() {
		c.stream.untrack(c.scannedConn.Conn)
		if c.inbound {
			c.stream.mu.Lock()
			c.stream.inbound[c.node]--
			if c.stream.inbound[c.node] <= 0 {
				delete(c.stream.inbound, c.node)
				select {
				case c.stream.hungUp <- struct{}{}:
				default:
				}
			}
			c.stream.mu.Unlock()
			c.stream.tasks.Done()
		}
	})
	return err
}
