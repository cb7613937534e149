//go:build unix

package supervisor

import (
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/process"
	"github.com/meros-project/meros/offer"
)

// A leaseWatchdog is a supervisor's side of a container's lease. An expired lease stays expired.
// A nil watchdog never expires.
type leaseWatchdog struct {
	timer *bootTimer

	mu     sync.Mutex
	until  time.Duration // by process.Clock
	lapsed bool
}

func newLeaseWatchdog(until time.Duration) (*leaseWatchdog, error) {
	timer, err := newBootTimer()
	if err != nil {
		return nil, err
	}
	return &leaseWatchdog{timer: timer, until: until}, timer.set(until)
}

func (w *leaseWatchdog) expired() bool {
	if w == nil {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.expiredLocked()
}

func (w *leaseWatchdog) expiredLocked() bool {
	w.lapsed = w.lapsed || process.Clock() >= w.until
	return w.lapsed
}

// renew moves the deadline, unless it has passed: a supervisor that was stopped may see the expiry
// and the renewal at the same time.
func (w *leaseWatchdog) renew(until time.Duration) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.expiredLocked() && until > w.until {
		w.until = until
		_ = w.timer.set(until) // fails only after close
	}
}

func (w *leaseWatchdog) close() {
	if w != nil {
		w.timer.close()
	}
}

// enforceLease kills the container when its lease expires. It returns when the watchdog is closed.
func (s *supervised) enforceLease() {
	for !s.lease.expired() {
		if !s.lease.timer.wait() {
			return
		}
	}
	s.kill()
}

// endedByLease reports whether the lease is what ended the container.
func (s *supervised) endedByLease(exit offer.Exit, failed string) bool {
	return s.lease.expired() && (failed != "" || exit.Signal == int(syscall.SIGKILL))
}

// renewLease carries out commandLease.
func (s *supervised) renewLease(argument string) {
	if until, err := strconv.ParseInt(argument, 10, 64); err == nil {
		s.lease.renew(time.Duration(until))
	}
}

// renew is the slave's side of a renewal. A lease may have expired before there was a supervisor.
func (c *container) renew(until time.Duration) {
	c.mu.Lock()
	expired := c.leaseUntil > 0 && process.Clock() >= c.leaseUntil
	if !expired {
		c.leaseUntil = max(c.leaseUntil, until)
	}
	c.mu.Unlock()
	if expired {
		c.killForLimit(isolation.Limitation{Reason: offer.ReasonLeaseExpired, Message: c.leaseMessage()})
		return
	}
	c.notify()
}

func (c *container) leaseDeadline() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leaseUntil
}

// sendLease sends the deadline if it is later than the one sent last, and returns it.
func (c *container) sendLease(conn net.Conn, sent time.Duration) time.Duration {
	until := c.leaseDeadline()
	if until > sent {
		_, _ = conn.Write([]byte(commandLease + " " + strconv.FormatInt(int64(until), 10) + "\n"))
	}
	return until
}

// checkLease refuses to start a container whose lease has expired, as it may during the preparation.
// The lease that an earlier run of the slave was given counts as expired.
func (c *container) checkLease(recovered bool) error {
	if c.spec.Lease > 0 && (recovered || process.Clock() >= c.leaseDeadline()) {
		return offer.Refuse(offer.ReasonLeaseExpired, c.leaseMessage())
	}
	return nil
}

func (c *container) leaseMessage() string {
	if c.spec == nil || c.spec.Lease == 0 {
		return "its lease was not renewed in time"
	}
	return "its lease of " + c.spec.Lease.String() + " was not renewed in time"
}
