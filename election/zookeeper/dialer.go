package zookeeper

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/base/silence"
)

// A dialer opens the connections of one session, reads off them what the client library does not tell (for how long the ensemble keeps
// the session), bounds what it leaves unbounded (a server that accepts and says nothing), and can end them all.
type dialer struct {
	dial       func(ctx context.Context, address string) (net.Conn, error)
	secure     *tls.Config // nil for plain text
	handshake  time.Duration
	ctx        context.Context // ends with the session
	cancel     context.CancelFunc
	negotiated atomic.Int64 // nanoseconds; zero before the first handshake
	zxid       atomic.Int64 // of the last answer, on any connection

	mu     sync.Mutex
	closed bool
	conns  map[*conn]struct{}
	why    error           // the last connection came to nothing
	late   map[string]bool // the servers that have timed out since the last connection
}

func newDialer(connect func(context.Context, string) (net.Conn, error), secure *tls.Config, handshake time.Duration) *dialer {
	if connect == nil {
		connect = func(ctx context.Context, address string) (net.Conn, error) { return dial.Context(ctx, "tcp", address) }
	}
	d := &dialer{dial: connect, secure: secure, handshake: handshake, conns: map[*conn]struct{}{}, late: map[string]bool{}}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	return d
}

// open allows the library's short timeout for each round trip, so that a dead server does not use up
// the session. A server that has missed it gets longer in the next round.
func (d *dialer) open(_, address string, timeout time.Duration) (net.Conn, error) {
	d.mu.Lock()
	closed := d.closed
	if d.late[address] || timeout > d.handshake {
		timeout = d.handshake
	}
	d.mu.Unlock()
	if closed {
		return nil, net.ErrClosed
	}
	ctx, cancel := silence.Limit(d.ctx, timeout)
	defer cancel()
	nc, err := d.dial(ctx, address)
	if err == nil && d.secure != nil {
		silence.Progress(ctx)
		nc, err = d.encrypt(ctx, nc, address)
	}
	if silence.Passed(ctx) {
		d.mu.Lock()
		d.late[address] = true
		d.mu.Unlock()
	}
	if err != nil {
		d.failed(address, err)
		return nil, err
	}
	c := &conn{Conn: nc, d: d, address: address, since: d.zxid.Load()}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		_ = nc.Close()
		return nil, net.ErrClosed
	}
	d.conns[c] = struct{}{}
	clear(d.late)
	return c, nil
}

// encrypt makes a connection one of TLS, or closes it.
func (d *dialer) encrypt(ctx context.Context, nc net.Conn, address string) (net.Conn, error) {
	config := d.secure.Clone()
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address)
	}
	c := tls.Client(nc, config)
	if err := dial.Handshake(ctx, c); err != nil {
		_ = nc.Close()
		if !strings.HasPrefix(err.Error(), "tls: ") {
			err = fmt.Errorf("tls: %w", err)
		}
		return nil, err
	}
	return c, nil
}

// failed notes why a server was of no use; nil says that one was.
func (d *dialer) failed(address string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.why = err; err != nil {
		d.why = fmt.Errorf("server %s: %w", address, err)
	}
}

func (d *dialer) trouble() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.why
}

// cut closes what is open, so that the library tries the next server.
func (d *dialer) cut(forGood bool) {
	if forGood {
		d.cancel()
	}
	d.mu.Lock()
	d.closed = d.closed || forGood
	open := slices.Collect(maps.Keys(d.conns))
	d.mu.Unlock()
	for _, c := range open {
		_ = c.Close()
	}
}

const maxHandshake = 1024

var errHandshake = errors.New("zookeeper: the peer is not a ZooKeeper server")

// A conn looks at the first answer of the server: its length, the protocol's version, the session's timeout in milliseconds.
//
// It also keeps the session's last zxid in the library's place. After a reconnect the library renews
// its watches relative to that zxid, but reads it without a lock while answers already arrive. An
// answer that overtakes the read would hide the changes in between. So the library sees only zeros,
// and Write fills in the zxid from before this connection.
type conn struct {
	net.Conn
	d       *dialer
	address string
	head    [12]byte
	seen    int // bytes of the first answer
	size    int // of the first answer; zero while it is not known

	since int64  // the session's last zxid when this connection was opened
	held  []byte // the unread part of an answer's header
	body  int    // the unread bytes after that header

	renewal atomic.Int32 // the number of the last request that renews watches; 0 before the first
}

func (c *conn) shaken() bool { return c.size > 0 && c.seen >= c.size }

func (c *conn) Read(p []byte) (int, error) {
	if c.shaken() {
		return c.readAnswer(p)
	}
	n, err := c.Conn.Read(p)
	if c.seen < len(c.head) {
		copy(c.head[c.seen:], p[:n])
	}
	c.seen += n
	if c.seen >= len(c.head) && c.size == 0 {
		length := binary.BigEndian.Uint32(c.head[:])
		if length < 16 || length > maxHandshake {
			c.d.failed(c.address, errHandshake)
			return 0, errHandshake
		}
		c.size = 4 + int(length)
		c.d.failed(c.address, nil)
		c.d.negotiated.Store(int64(time.Duration(binary.BigEndian.Uint32(c.head[8:])) * time.Millisecond))
	}
	if err != nil && !c.shaken() {
		c.d.failed(c.address, err)
	}
	return n, err
}

const (
	frameHead    = 4 + 4 + 8 // of an answer: its length, the request's number, the zxid
	opSetWatches = 101
)

// readAnswer reads what follows the handshake, and takes the zxid out of each answer.
func (c *conn) readAnswer(p []byte) (int, error) {
	if len(c.held) == 0 && c.body == 0 {
		head := make([]byte, frameHead)
		if _, err := io.ReadFull(c.Conn, head); err != nil {
			return 0, err
		}
		length := binary.BigEndian.Uint32(head)
		if length < frameHead-4 || length > maxPacket {
			return 0, fmt.Errorf("zookeeper: an answer has %d bytes (allowed: %d to %d)", length, frameHead-4, maxPacket)
		}
		request, zxid := int32(binary.BigEndian.Uint32(head[4:])), int64(binary.BigEndian.Uint64(head[8:]))
		if request >= 0 && zxid > 0 { // events and pings have negative numbers
			c.d.zxid.Store(zxid)
		}
		clear(head[8:])
		c.held, c.body = head, int(length)-(frameHead-4)
		if request > 0 && request == c.renewal.Load() {
			if err := c.checkRenewal(); err != nil {
				return 0, err
			}
		}
	}
	if len(c.held) > 0 {
		n := copy(p, c.held)
		c.held = c.held[n:]
		return n, nil
	}
	n, err := c.Conn.Read(p[:min(len(p), c.body)])
	c.body -= n
	return n, err
}

// checkRenewal reads the error code of the answer that renews the watches. The library would go on
// without them if the server throttles that request, so the connection ends, and the next one asks
// for the same changes.
func (c *conn) checkRenewal() error {
	const codeThrottled = -127
	code := make([]byte, min(4, c.body))
	if _, err := io.ReadFull(c.Conn, code); err != nil {
		return err
	}
	c.held = append(c.held, code...)
	c.body -= len(code)

	if len(code) == 4 && int32(binary.BigEndian.Uint32(code)) == codeThrottled {
		c.d.zxid.Store(c.since)
		return errors.New("zookeeper: the server has throttled the renewal of watches")
	}
	return nil
}

// Write puts the zxid into the two requests that have one. The library writes each request whole.
func (c *conn) Write(p []byte) (int, error) {
	var offset int
	switch {
	case len(p) < 20:
	case !c.shaken():
		offset = 8 // after the length and the protocol's version
	case binary.BigEndian.Uint32(p[8:]) == opSetWatches:
		offset = 12 // after the length, the number and the kind
		c.renewal.Store(int32(binary.BigEndian.Uint32(p[4:])))
	}
	if offset > 0 {
		p = bytes.Clone(p)
		binary.BigEndian.PutUint64(p[offset:], uint64(c.since))
	}

	n, err := c.Conn.Write(p)
	if err != nil && c.shaken() {
		// The library would fail the request twice, and block for ever if it carried the credentials
		// (go-zookeeper/zk#163). Its reader reports the closed connection instead.
		_ = c.Close()
		return len(p), nil
	}
	return n, err
}

func (c *conn) SetReadDeadline(t time.Time) error {
	if !c.shaken() {
		if limit := time.Now().Add(c.d.handshake); t.IsZero() || t.After(limit) {
			t = limit
		}
	}
	return c.Conn.SetReadDeadline(t)
}

func (c *conn) Close() error {
	c.d.mu.Lock()
	delete(c.d.conns, c)
	c.d.mu.Unlock()
	return c.Conn.Close()
}

// servers hands out the addresses round and round from a random one on. Names are resolved when they are dialed, so that a server may
// move.
type servers struct {
	mu    sync.Mutex
	list  []string
	next  int
	tries int // since the last that answered
}

func (s *servers) Init(list []string) error {
	s.list, s.next = list, rand.IntN(len(list))
	return nil
}

func (s *servers) Len() int { return len(s.list) }

func (s *servers) Next() (server string, all bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	server = s.list[s.next%len(s.list)]
	all = s.tries > 0 && s.tries%len(s.list) == 0
	s.next++
	s.tries++
	return server, all
}

func (s *servers) Connected() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tries = 0
}
