//go:build integration && linux

package silence

import (
	"io"
	"net"
	"sync"

	"github.com/stretchr/testify/require"
)

// A proxy drops all bytes while it is silent, and then forgets the open connections for good.
type proxy struct {
	target string

	mu            sync.Mutex
	silent, armed bool
	upstream      []net.Conn // closed by a silence
	clients       []net.Conn // never learn of that
}

// behindProxy makes a proxy for target the world's peer, and returns its address.
func (w *world) behindProxy(target string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(w, err)
	p := &proxy{target: target}
	w.peer = p

	var accepting sync.WaitGroup
	accepting.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			p.connect(conn)
		}
	})
	w.Cleanup(func() {
		_ = listener.Close()
		accepting.Wait()
		p.silence()
		for _, conn := range p.clients {
			_ = conn.Close()
		}
	})
	return listener.Addr().String()
}

func (p *proxy) connect(conn net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.clients = append(p.clients, conn)
	if p.silent {
		return
	}

	server, err := net.Dial("tcp", p.target)
	if err != nil {
		_ = conn.Close()
		return
	}
	p.upstream = append(p.upstream, server)
	go func() {
		_, _ = io.Copy(server, conn)
		_ = server.Close()
	}()
	go p.passAnswers(conn, server)
}

// passAnswers withholds the last byte of the answer at which an armed proxy falls silent.
func (p *proxy) passAnswers(conn, server net.Conn) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := server.Read(buffer)
		if err == io.EOF {
			_ = conn.Close()
		}
		if err != nil {
			return
		}

		if p.isArmed() {
			p.silence()
			_, _ = conn.Write(buffer[:n-1])
			return
		}
		_, _ = conn.Write(buffer[:n])
	}
}

func (p *proxy) silence() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.silent = true
	p.armed = false
	for _, server := range p.upstream {
		_ = server.Close()
	}
	p.upstream = nil
}

func (p *proxy) silenceAtNextUse() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.armed = true
}

func (p *proxy) comeBack() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.silent = false
}

func (p *proxy) isArmed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.armed
}

func (p *proxy) isSilent() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.silent
}
