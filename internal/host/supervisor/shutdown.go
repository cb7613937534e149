//go:build unix

package supervisor

import (
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/meros-project/meros/offer"
)

const (
	// shutdownTime is how long a host lets processes live after SIGTERM; this is systemd's default.
	shutdownTime = 90 * time.Second
	// signalSkew is how far apart the effects of one SIGTERM to all processes may be.
	signalSkew = time.Second
)

// relayShutdown keeps signals from ending the supervisor before its tasks. SIGTERM, as from a host
// that shuts down, stops the tasks that have a PID namespace. Any other task may have sent it to its
// parent, and must not stop its neighbors that way.
func (sv *supervisor) relayShutdown() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGABRT)
	terms := make(chan os.Signal, 1)
	signal.Notify(terms, syscall.SIGTERM)
	go func() { // ends with the process
		for range terms {
			sv.mu.Lock()
			for s := range sv.containers {
				s.shutdownAt.Store(new(time.Now()))
				if s.Plan.Namespaces != nil {
					go s.stop()
				}
			}
			sv.mu.Unlock()
		}
	}()
}

// endedByShutdown reports whether a shutdown may have ended the task, so that its exit status says
// nothing about its work. A task without a PID namespace gets its signal from the host. The evidence
// for that is that the slave has gone too, or that the task died of SIGTERM.
func (s *supervised) endedByShutdown(rep *exitReport) bool {
	terminated := rep.Unsignalled && (rep.Exit.Signal == int(syscall.SIGTERM) || rep.Exit == offer.Exit{Code: 128 + int(syscall.SIGTERM)})
	for began := time.Now(); time.Since(began) < signalSkew; time.Sleep(gracePoll) {
		s.mu.Lock()
		alone := len(s.conns) == 0
		s.mu.Unlock()
		switch at := s.shutdownAt.Load(); {
		case at == nil && (terminated || alone && time.Since(began) < signalSkew/5):
			// The supervisor's own signal may be on its way.
		case at == nil:
			return false
		case s.Plan.Namespaces != nil:
			return true
		case time.Since(*at) > shutdownTime:
			return false
		case alone || terminated:
			return true
		}
	}
	return false
}
