package services

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/message"
)

const (
	maxRelayed  = 4096 // connections at once
	dialTimeout = 5 * time.Second
)

// serveRelay copies the connections to service ports that the kernel cannot forward: those from or
// to the loopback, and in a large cluster the first ones to a port, which make the slave follow
// its service.
func (s *Server) serveRelay(ctx context.Context, wg *sync.WaitGroup) {
	defer context.AfterFunc(ctx, func() { _ = s.relay.Close() })()
	slots := make(chan struct{}, maxRelayed)
	for {
		client, err := s.relay.AcceptTCP()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // such as too many open files
			select {
			case <-time.After(100 * time.Millisecond):
			case <-ctx.Done():
			}
			continue
		}
		select {
		case slots <- struct{}{}:
			wg.Go(func() {
				defer func() { <-slots }()
				s.relayOne(ctx, client)
			})
		default:
			reset(client)
		}
	}
}

func reset(conn *net.TCPConn) {
	_ = conn.SetLinger(0)
	_ = conn.Close()
}

func (s *Server) relayOne(ctx context.Context, client *net.TCPConn) {
	backend := s.dialBackend(ctx, client)
	if backend == nil {
		reset(client)
		return
	}
	closeBoth := func() { _, _ = client.Close(), backend.Close() }
	defer closeBoth()
	defer context.AfterFunc(ctx, closeBoth)()
	pipe := func(to, from *net.TCPConn) {
		if _, err := io.Copy(to, from); err != nil {
			closeBoth()
		}
		_ = to.CloseWrite()
	}
	var back sync.WaitGroup
	back.Go(func() { pipe(client, backend) })
	pipe(backend, client)
	back.Wait()
}

// dialBackend connects to an instance of the service whose port the client dialled, or returns nil.
func (s *Server) dialBackend(ctx context.Context, client *net.TCPConn) *net.TCPConn {
	number, err := originalPort(client)
	s.mu.Lock()
	ports := s.served.Ports
	s.mu.Unlock()
	i := slices.IndexFunc(ports, func(p message.ServicePort) bool { return p.Port == number && !p.UDP })
	if err != nil || i < 0 {
		return nil
	}
	found, _ := s.lookup(ctx, ports[i].Name, false)
	if found == nil {
		return nil
	}
	backends := s.cfg.serviceBackends(found, port{number: number})
	if s.cfg.Private != nil { // a port may have changed hands since the copy was made
		backends = slices.DeleteFunc(backends, s.cfg.Private)
	}
	if len(backends) == 0 {
		return nil
	}
	s.mu.Lock()
	backends = s.answering(backends)
	s.mu.Unlock()
	backend := backends[rand.N(len(backends))]
	// The kernel watches only the connections that it has balanced itself.
	defer time.AfterFunc(triedFor, func() { s.suspect(backend) }).Stop()
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp4", backend.String())
	if err != nil {
		s.suspect(backend)
		return nil
	}
	return conn.(*net.TCPConn)
}
