package transport

import (
	"container/list"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/base/retry"
)

// MuxConfig configures a Mux. The zero value serves plain text on loopback.
type MuxConfig struct {
	// TLS secures every connection. Protocols and, unless it is set, the lowest version (1.3) are set by the mux. If it has ClientCAs, node and
	// raft connections must show a certificate that they signed, whatever ClientAuth asks of HTTP. Defaults to plain text.
	TLS *tls.Config
	// Domain, if set, is that in which the certificates of raft connections must be a master's, see Duty. Defaults to none.
	Domain string
	// Insecure allows plain text on addresses that are not loopback. Defaults to false.
	Insecure bool
	// PeekTimeout is how long a connection may take to say which protocol it speaks, TLS handshake included. It begins again
	// when the mux answers a TLS hello. Defaults to 5 s.
	PeekTimeout time.Duration
	// MaxPending bounds the connections that have not said so yet. When it is reached, the oldest is cut as soon as it has had its
	// Patience. Defaults to 1024.
	MaxPending int
	// Patience is how long a connection may take at least, however many others come. Defaults to a fifth of PeekTimeout.
	Patience time.Duration
	// Logger gets a debug line for each connection that is turned away. Defaults to none.
	Logger *slog.Logger
}

// A Mux shares one listener among the protocols.
type Mux struct {
	ln   net.Listener
	cfg  MuxConfig
	tls  *tls.Config
	subs [protocols]*subListener
	done chan struct{}
	once sync.Once
	wg   sync.WaitGroup

	turns      chan struct{}             // has an element for each TLS handshake that runs
	queued     atomic.Int64              // handshakes that wait for a turn
	missedTurn atomic.Pointer[time.Time] // when one last waited in vain

	patientTurns chan struct{} // has an element for each patient hello that has or awaits a turn
	patient      atomic.Int64  // hellos in queuePatiently
	patientLimit int64
	lastPatient  atomic.Pointer[time.Time] // when the last one came

	mu      sync.Mutex
	pending *list.List // of *newcomer, oldest first
	freed   chan struct{}
}

// A newcomer has not said yet which protocol it speaks.
type newcomer struct {
	net.Conn
	since     time.Time     // only its own goroutine changes it, under Mux.mu
	place     *list.Element // in Mux.pending
	cut       chan struct{} // signals that it must make room
	computing atomic.Bool   // the mux works on the answer to its TLS hello
}

// NewMux makes a Mux of ln, which it owns. Nothing is accepted before Run. Close it, or end Run.
func NewMux(ln net.Listener, cfg MuxConfig) *Mux {
	if cfg.PeekTimeout <= 0 {
		cfg.PeekTimeout = 5 * time.Second
	}
	if cfg.Patience <= 0 {
		cfg.Patience = cfg.PeekTimeout / 5
	}
	if cfg.MaxPending <= 0 {
		cfg.MaxPending = 1024
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	m := &Mux{ln: ln, cfg: cfg, done: make(chan struct{}), pending: list.New(), freed: make(chan struct{}, 1)}
	if cfg.TLS != nil {
		m.turns = make(chan struct{}, maxTurns)
		m.patientTurns = make(chan struct{}, maxPatientTurns)
		m.patientLimit = int64(min(maxPatient, osfile.OpenLimit()/4))
		m.tls = cfg.TLS.Clone()
		takeTurns(m.tls)
		m.tls.NextProtos = []string{alpns[Node], alpns[Raft], alpnHTTP2, alpns[HTTP]}
		if m.tls.MinVersion == 0 {
			m.tls.MinVersion = tls.VersionTLS13
		}
		if m.tls.ClientCAs != nil && m.tls.ClientAuth == tls.NoClientCert {
			m.tls.ClientAuth = tls.VerifyClientCertIfGiven
		}
	}
	return m
}

// Listener returns where the connections of a protocol arrive, the same at each call. Call it first before Run: a protocol without
// a listener is turned away. Connections of HTTP under TLS are *tls.Conn with ALPN done, as http.Server wants them. Its Accept returns
// net.ErrClosed once it or the mux is closed.
func (m *Mux) Listener(p Protocol) net.Listener {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.subs[p] == nil {
		m.subs[p] = &subListener{addr: m.ln.Addr(), conns: make(chan net.Conn), closed: make(chan struct{}), all: m.done}
	}
	return m.subs[p]
}

// Addr is the address of the shared listener.
func (m *Mux) Addr() net.Addr { return m.ln.Addr() }

// Close ends Run and closes the listeners. Connections that were accepted live on.
func (m *Mux) Close() error {
	m.once.Do(func() {
		close(m.done)
		_ = m.ln.Close()
		m.mu.Lock()
		defer m.mu.Unlock()
		for e := m.pending.Front(); e != nil; e = e.Next() {
			_ = e.Value.(*newcomer).Close()
		}
	})
	return nil
}

// Run accepts and sorts connections until ctx ends or Close is called, and returns nil then; otherwise the listener's error. Its
// goroutines have ended when it returns, and the mux is closed.
func (m *Mux) Run(ctx context.Context) error {
	defer m.wg.Wait()
	defer m.Close()
	if m.tls == nil && !m.cfg.Insecure {
		if err := CheckPlain(m.ln.Addr()); err != nil {
			return err
		}
	}
	stop := context.AfterFunc(ctx, func() { _ = m.Close() })
	defer stop()
	backoff := retry.Backoff{First: 5 * time.Millisecond, Max: time.Second}
	for {
		nc, err := m.ln.Accept()
		switch {
		case m.isClosed():
			if err == nil {
				_ = nc.Close()
			}
			return nil
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("transport: accept on %s: %w", m.ln.Addr(), err)
		case err != nil: // such as too many open files: it passes
			pause := backoff.Next()
			m.cfg.Logger.Warn("accept failed", "address", m.ln.Addr(), "error", err, "again_in", pause)
			m.wait(pause)
			continue
		}
		backoff.Reset()
		if n := m.admit(nc); n != nil {
			m.wg.Go(func() { m.serve(n) })
		}
	}
}

func (m *Mux) isClosed() bool {
	select {
	case <-m.done:
		return true
	default:
		return false
	}
}

// wait waits for d, for a newcomer to go, or for the end.
func (m *Mux) wait(d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-m.freed:
	case <-m.done:
	}
}

// admit makes nc a newcomer, as soon as there is room. It returns nil when the mux is closed.
func (m *Mux) admit(nc net.Conn) *newcomer {
	for {
		m.mu.Lock()
		if m.isClosed() {
			m.mu.Unlock()
			_ = nc.Close()
			return nil
		}
		if m.pending.Len() < m.cfg.MaxPending {
			n := &newcomer{Conn: nc, since: time.Now(), cut: make(chan struct{}, 1)}
			n.place = m.pending.PushBack(n)
			m.mu.Unlock()
			return n
		}
		left := m.cutOldest()
		m.mu.Unlock()
		m.wait(left)
	}
}

// cutOldest closes the oldest newcomer that the mux does not work on, if that has had its Patience.
// It returns how long to wait for room. The caller holds m.mu.
func (m *Mux) cutOldest() time.Duration {
	for e := m.pending.Front(); e != nil; e = e.Next() {
		n := e.Value.(*newcomer)
		if n.computing.Load() {
			continue
		}
		if left := m.cfg.Patience - time.Since(n.since); left > 0 {
			return left
		}

		_ = n.Close()
		select {
		case n.cut <- struct{}{}:
		default:
		}
		return time.Millisecond // its goroutine is about to make room
	}
	return m.cfg.Patience
}

// deadline is later while patient clients come: a network or a host that is as busy as the master
// delays their bytes, and a client that is cut only dials again. MaxPending still holds.
func (m *Mux) deadline(n *newcomer) time.Time {
	if last := m.lastPatient.Load(); last != nil && time.Since(*last) < longWait {
		return n.since.Add(max(m.cfg.PeekTimeout, longWait))
	}
	return n.since.Add(m.cfg.PeekTimeout)
}

func (m *Mux) removePending(n *newcomer) {
	m.mu.Lock()
	m.pending.Remove(n.place)
	m.mu.Unlock()
	select {
	case m.freed <- struct{}{}:
	default:
	}
}

// serve finds out what a newcomer wants and hands it over.
func (m *Mux) serve(n *newcomer) {
	defer m.removePending(n)
	p, conn, err := m.identify(n)
	if err == nil {
		if err = m.hand(p, conn, m.deadline(n)); err != nil {
			abort(conn)
		}
	}
	if err != nil {
		_ = n.Close()
		m.cfg.Logger.Debug("connection rejected", "remote", n.RemoteAddr(), "error", err)
	}
}

func (m *Mux) identify(n *newcomer) (Protocol, net.Conn, error) {
	if err := n.SetDeadline(m.deadline(n)); err != nil {
		return 0, nil, err
	}
	var p Protocol
	var conn net.Conn
	var err error
	if m.tls != nil {
		p, conn, err = m.shake(n)
	} else {
		p, conn, err = peek(n.Conn)
	}
	if err == nil {
		err = n.SetDeadline(time.Time{})
	}
	return p, conn, err
}

// peek reads the magic, or as much as it takes to see that there is none.
func peek(nc net.Conn) (Protocol, net.Conn, error) {
	var b [magicSize]byte
	for n := 0; ; {
		k, err := nc.Read(b[n:])
		n += k
		if n > 0 {
			p, more, ok := sniff(b[:n])
			switch {
			case !ok:
				return 0, nil, fmt.Errorf("neither a protocol's magic nor HTTP: %q", b[:n])
			case more:
			case p == HTTP:
				return p, &prefixConn{Conn: nc, prefix: b[:n]}, nil
			default:
				return p, nc, nil
			}
		}
		if err != nil {
			return 0, nil, err
		}
	}
}

func (m *Mux) shake(n *newcomer) (_ Protocol, _ net.Conn, err error) {
	nc := &turnTaker{newcomer: n, mux: m}
	t := server(nc, m.tls)
	defer func() {
		if err != nil {
			abort(t)
		}
	}()
	if err := nc.handshake(t); err != nil {
		return 0, nil, err
	}
	state := t.ConnectionState()
	i := slices.Index(alpns[:], state.NegotiatedProtocol)
	if i < 0 || Protocol(i) == HTTP { // h2, or a client that does not know ALPN
		return HTTP, t, nil
	}
	switch p := Protocol(i); {
	case state.Version < tls.VersionTLS13:
		return 0, nil, fmt.Errorf("%s over %s (allowed: TLS 1.3)", p, tls.VersionName(state.Version))
	case m.tls.ClientCAs != nil && len(state.VerifiedChains) == 0:
		return 0, nil, fmt.Errorf("%s without a certificate", p)
	case p == Raft && Known(&state) && !mayBeMaster(state.VerifiedChains[0][0], m.cfg.Domain):
		return 0, nil, fmt.Errorf("%s with the certificate of %q, which is not a master's", p, state.VerifiedChains[0][0].Subject.CommonName)
	default:
		return p, t, nil
	}
}

// hand gives conn to the listener of p, which has until deadline to accept it.
func (m *Mux) hand(p Protocol, conn net.Conn, deadline time.Time) error {
	m.mu.Lock()
	sub := m.subs[p]
	m.mu.Unlock()
	if sub == nil {
		return fmt.Errorf("%s is not served here", p)
	}
	t := time.NewTimer(time.Until(deadline))
	defer t.Stop()
	select {
	case sub.conns <- conn:
		return nil
	case <-sub.closed:
	case <-m.done:
	case <-t.C:
		return fmt.Errorf("%s did not accept it in time", p)
	}
	return net.ErrClosed
}

// A subListener is where the connections of one protocol arrive.
type subListener struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
	all    <-chan struct{} // the mux is closed
}

func (s *subListener) Accept() (net.Conn, error) {
	select { // the end comes first
	case <-s.closed:
		return nil, net.ErrClosed
	case <-s.all:
		return nil, net.ErrClosed
	default:
	}
	select {
	case c := <-s.conns:
		return c, nil
	case <-s.closed:
	case <-s.all:
	}
	return nil, net.ErrClosed
}

func (s *subListener) Close() error {
	s.once.Do(func() { close(s.closed) })
	return nil
}

func (s *subListener) Addr() net.Addr { return s.addr }

// A prefixConn gives back what was read to find out the protocol.
type prefixConn struct {
	net.Conn
	prefix []byte
}

func (c *prefixConn) Read(b []byte) (int, error) {
	if len(c.prefix) > 0 {
		n := copy(b, c.prefix)
		c.prefix = c.prefix[n:]
		return n, nil
	}
	return c.Conn.Read(b)
}

// CloseWrite ends the sending side, where the connection can.
func (c *prefixConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
