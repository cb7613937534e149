package transport

import (
	"context"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/base/dial"
)

var errLate = fmt.Errorf("no answer in %s", askTimeout)

// A contact is a watch that a master has answered, or the reason why it has not.
type contact struct {
	addr  string
	watch *watch
	err   error
}

// answerTimeout is how long a master may take to answer, if it last took roundTrip.
func answerTimeout(roundTrip time.Duration) time.Duration {
	return min(max(3*roundTrip, askTimeout), dial.Timeout)
}

// A search contacts masters one after another, but keeps waiting for those that are late. So a master
// that hangs delays it by askTimeout, and one that is merely far away is found. It is for one goroutine.
type search struct {
	detector *AddressDetector
	pending  map[string]context.CancelFunc
	contacts chan contact
}

// ask contacts a master, and returns the next outcome of this or an earlier attempt.
func (s *search) ask(addr string) contact {
	a := s.detector
	if s.pending == nil {
		s.pending, s.contacts = map[string]context.CancelFunc{}, make(chan contact)
	}
	if s.pending[addr] == nil {
		ctx, cancel := context.WithCancel(a.ctx)
		s.pending[addr] = cancel
		contacts := s.contacts
		a.wg.Go(func() {
			w, err := a.pool.acquire(ctx, addr, 0)
			select {
			case contacts <- contact{addr, w, err}:
			case <-ctx.Done():
				if err == nil {
					w.release()
				}
			}
		})
	}
	select {
	case c := <-s.contacts:
		s.pending[c.addr]()
		delete(s.pending, c.addr)
		return c
	case <-time.After(askTimeout):
		return contact{addr: addr, err: errLate}
	case <-a.ctx.Done():
		return contact{addr: addr, err: a.ctx.Err()}
	}
}

// abandon ends the pending attempts.
func (s *search) abandon() {
	for _, cancel := range s.pending {
		cancel()
	}
	s.pending = nil
}
