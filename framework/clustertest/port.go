package clustertest

import (
	"net"
	"sync"
)

// A port is a master's address. It stays open while the master is down, and drops connections
// then, so that no other process can take it before the restart.
type port struct {
	net.Listener
	done chan struct{}

	mu      sync.Mutex
	current *portListener
}

func openPort() (*port, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &port{Listener: ln, done: make(chan struct{})}
	p.listen()
	go p.pass()
	return p, nil
}

// listen returns a listener for one run of the master. Before the first run, connections wait.
func (p *port) listen() net.Listener {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.current == nil || p.current.isClosed() {
		p.current = &portListener{addr: p.Addr(), conns: make(chan net.Conn), closed: make(chan struct{})}
	}
	return p.current
}

func (p *port) pass() {
	defer close(p.done)
	for {
		conn, err := p.Accept()
		if err != nil {
			return
		}
		p.mu.Lock()
		l := p.current
		p.mu.Unlock()
		select {
		case l.conns <- conn:
		case <-l.closed:
			_ = conn.Close()
		}
	}
}

func (p *port) close() {
	_ = p.listen().Close()
	_ = p.Close()
	<-p.done
}

type portListener struct {
	addr   net.Addr
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *portListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *portListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *portListener) Addr() net.Addr { return l.addr }

func (l *portListener) isClosed() bool {
	select {
	case <-l.closed:
		return true
	default:
		return false
	}
}
