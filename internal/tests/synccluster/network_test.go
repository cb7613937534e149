package synccluster

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/proto/transport/memtransport"
)

// A network is memtransport's, with hosts whose connections may be slow.
type network struct {
	*memtransport.Network
	reads atomic.Int64 // on all connections
	mu    sync.Mutex
	slow  map[string]time.Duration
	loss  loss
}

// A loss is an answer that will not arrive.
type loss struct {
	address  string
	requests []string // a word of each request to address that is still to come; the last one's answer is lost
	silently bool     // the connection stays open
	done     chan struct{}
}

// loseAnswer replaces the planned loss. The channel is closed when the last request is sent.
func (n *network) loseAnswer(address string, silently bool, requests []string) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = loss{address, requests, silently, make(chan struct{})}
	return n.loss.done
}

// lossOf returns the loss that strikes a request's answer, or nil.
func (n *network) lossOf(address string, request []byte) *loss {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.loss
	if l.address != address || len(l.requests) == 0 || !bytes.Contains(request, []byte(l.requests[0])) {
		return nil
	}
	n.loss.requests = l.requests[1:]
	if len(n.loss.requests) > 0 {
		return nil
	}
	close(l.done)
	return &l
}

func newNetwork() *network {
	return &network{Network: memtransport.New(), slow: map[string]time.Duration{}}
}

// delay makes all that a host reads late; 0 ends it.
func (n *network) delay(host string, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.slow[host] = d
}

func (n *network) delayOf(host string) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.slow[host]
}

// from is the network as a host sees it.
func (n *network) from(name string) *host {
	return &host{Endpoint: n.From(name), network: n, name: name}
}

type host struct {
	*memtransport.Endpoint
	network *network
	name    string
}

func (h *host) Dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := h.Endpoint.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, host: h}, nil
}

func (h *host) Listen(ctx context.Context, address string) (net.Listener, error) {
	ln, err := h.Endpoint.Listen(ctx, address)
	if err != nil {
		return nil, err
	}
	return &listener{ln, h}, nil
}

type listener struct {
	net.Listener
	host *host
}

func (l *listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, host: l.host}, nil
}

type conn struct {
	net.Conn
	host *host
	loss atomic.Pointer[loss]
}

func (c *conn) Write(b []byte) (int, error) {
	if l := c.host.network.lossOf(c.RemoteAddr().String(), b); l != nil {
		c.loss.Store(l)
	}
	return c.Conn.Write(b)
}

// Read hands over what it has read when the host's delay has passed.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if l := c.loss.Load(); l != nil {
		if l.silently {
			_, _ = io.Copy(io.Discard, c.Conn) // until the caller's deadline
		}
		return 0, io.ErrUnexpectedEOF
	}
	c.host.network.reads.Add(1)
	if d := c.host.network.delayOf(c.host.name); d > 0 && err == nil {
		time.Sleep(d)
	}
	return n, err
}

func (c *conn) CloseWrite() error { return c.Conn.(interface{ CloseWrite() error }).CloseWrite() }
