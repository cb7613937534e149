package transport

import (
	"net"
	"sync"
	"time"
)

// maxChecks bounds the connections that a filtered listener checks at once. Further ones are closed,
// and their clients try again.
const maxChecks = 1024

// acceptTimeout is how long a checked connection waits for Accept. Some electors never call it.
const acceptTimeout = 5 * time.Second

// Filter returns a listener that yields only the connections which keep accepts. Each is checked on
// a goroutine of its own, so a slow check delays no other connection. The first error of ln ends
// the listener. Close waits for the checks in progress.
func Filter(ln net.Listener, keep func(net.Conn) bool) net.Listener {
	l := &filteredListener{Listener: ln, kept: make(chan net.Conn), ended: make(chan struct{})}
	l.wg.Go(func() { l.run(keep) })
	return l
}

type filteredListener struct {
	net.Listener
	kept  chan net.Conn
	ended chan struct{} // closed after err is set
	err   error
	wg    sync.WaitGroup
}

func (l *filteredListener) run(keep func(net.Conn) bool) {
	defer close(l.ended)
	slots := make(chan struct{}, maxChecks)
	for {
		nc, err := l.Listener.Accept()
		if err != nil {
			l.err = err
			return
		}
		select {
		case slots <- struct{}{}:
			l.wg.Go(func() {
				defer func() { <-slots }()
				if !keep(nc) || !l.hand(nc) {
					_ = nc.Close()
				}
			})
		default:
			_ = nc.Close()
		}
	}
}

func (l *filteredListener) hand(nc net.Conn) bool {
	timeout := time.NewTimer(acceptTimeout)
	defer timeout.Stop()
	select {
	case l.kept <- nc:
		return true
	case <-l.ended:
	case <-timeout.C:
	}
	return false
}

func (l *filteredListener) Accept() (net.Conn, error) {
	select {
	case nc := <-l.kept:
		return nc, nil
	case <-l.ended:
		return nil, l.err
	}
}

func (l *filteredListener) Close() error {
	err := l.Listener.Close()
	l.wg.Wait()
	return err
}
