//go:build unix

package supervisor

import (
	"fmt"
	"net"
	"syscall"

	"github.com/meros-project/meros/offer"
)

// commandSignal is followed by a signal's number, whether it is for all processes, and whether it is
// sent only once. The earliest supervisors ignore it.
const commandSignal = "signal"

// maxPendingSignals bounds the signals that wait for a container's supervisor. More are dropped.
const maxPendingSignals = 16

// Signal implements isolation.Signaler.
func (r *Runner) Signal(id string, signal offer.Signal, once bool) {
	c := r.get(id)
	if c == nil {
		return
	}
	c.mu.Lock()
	if once || len(c.signals) < maxPendingSignals {
		c.signals = append(c.signals, fmt.Sprintln(commandSignal, signal.Number, signal.All, once))
	}
	c.mu.Unlock()
	c.notify()
}

func (c *container) sendSignals(conn net.Conn) {
	c.mu.Lock()
	lines := c.signals
	c.signals = nil
	c.mu.Unlock()
	for _, line := range lines {
		_, _ = conn.Write([]byte(line)) // the container has ended
	}
}

// signal carries out commandSignal.
func (s *supervised) signal(arguments string) {
	var number syscall.Signal
	var all, once bool
	if _, err := fmt.Sscan(arguments, &number, &all, &once); err != nil {
		return
	}
	s.mu.Lock()
	send := s.state.Started && !s.task.ended() && !(once && s.warned)
	s.warned = s.warned || send && once
	s.mu.Unlock()
	switch {
	case !send:
	case all:
		for _, id := range s.processes() {
			_ = id.Signal(number) // it has ended meanwhile
		}
	default:
		_ = s.first.Signal(number)
	}
}
