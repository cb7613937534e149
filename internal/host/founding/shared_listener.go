package founding

import (
	"net"
	"sync"
)

// A sharedListener lets one server after another use a port that stays open in between.
type sharedListener struct {
	net.Listener
	accepted chan acceptResult
	closed   chan struct{}
	close    func() error
}

type acceptResult struct {
	conn net.Conn
	err  error
}

func shareListener(ln net.Listener) *sharedListener {
	l := &sharedListener{Listener: ln, accepted: make(chan acceptResult), closed: make(chan struct{})}
	var accepting sync.WaitGroup
	l.close = sync.OnceValue(func() error {
		close(l.closed)
		defer accepting.Wait()
		return ln.Close()
	})
	accepting.Go(func() {
		for {
			conn, err := ln.Accept()
			select {
			case l.accepted <- acceptResult{conn, err}:
			case <-l.closed:
				if err == nil {
					_ = conn.Close()
				}
				return
			}
		}
	})
	return l
}

// lend returns a listener whose Close leaves the port open. Close it before l.
func (l *sharedListener) lend() net.Listener {
	lent := &sharedListener{Listener: l.Listener, accepted: l.accepted, closed: make(chan struct{})}
	lent.close = sync.OnceValue(func() error {
		close(lent.closed)
		return nil
	})
	return lent
}

func (l *sharedListener) Accept() (net.Conn, error) {
	select {
	case result := <-l.accepted:
		return result.conn, result.err
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *sharedListener) Close() error { return l.close() }
