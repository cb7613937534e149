package slavecore

import (
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// leases tracks the renewal of all task leases.
type leases struct {
	tasks ordered[string, *task] // those with a lease that have not ended, by container
	timer timer                  // sends the next Renew
	seq   uint64
	asked []renewal // on this connection and not answered, oldest first
	// answeredSeq and answeredRequestAt identify the newest answered Renew on this connection, or
	// are zero. An answer on an earlier connection must not start a task: that master may since
	// have notified the framework that the task will never start.
	answeredSeq       uint64
	answeredRequestAt time.Time
}

// A renewal is one Renew in flight.
type renewal struct {
	seq uint64
	at  time.Time
}

// maxRenewals bounds the renewals in flight. Answers to older ones would be worth little.
const maxRenewals = 16

// lease is the state of one task's lease.
type lease struct {
	until time.Time // zero until this run grants it
	timer timer     // fires then
	held  bool      // the task is journaled, and waits for the lease to start
	late  bool      // its connection closed before the lease was granted
}

// leaseValid reports whether a lease that counts from since is still valid.
func (c *Core) leaseValid(t *task, since time.Time) bool {
	return !since.IsZero() && c.now.Before(since.Add(t.info.Lease))
}

// askRenewal asks the master to renew all leases. It repeats four times in the shortest lease.
func (c *Core) askRenewal() {
	l := &c.leases
	if !c.registration.registered || l.tasks.len() == 0 {
		c.timers.stop(&l.timer)
		return
	}
	shortest := offer.MaxLease
	for t := range l.tasks.all {
		shortest = min(shortest, t.info.Lease)
	}
	l.seq++
	if len(l.asked) == maxRenewals {
		l.asked = append(l.asked[:0], l.asked[1:]...)
	}
	l.asked = append(l.asked, renewal{l.seq, c.now})
	c.send(&message.Renew{Seq: l.seq})
	c.timers.arm(&l.timer, c.now.Add(shortest/4))
}

// renewed handles the master's answer. Leases count from the request, so a delay only shortens
// them.
func (c *Core) renewed(m *message.Renewed) {
	l := &c.leases
	for i, q := range l.asked {
		if q.seq != m.Seq {
			continue
		}
		l.answeredSeq, l.answeredRequestAt = q.seq, q.at
		l.asked = append(l.asked[:0], l.asked[i+1:]...)
		for t := range l.tasks.all {
			c.grantLease(t)
		}
		return
	}
}

// grantLease extends a task's lease, and starts the task if it was held. An expired lease is not
// extended: the task is being killed, and its framework may already know.
func (c *Core) grantLease(t *task) {
	l := &c.leases
	switch {
	case t.lease.late, !t.lease.until.IsZero() && !c.now.Before(t.lease.until), !c.leaseValid(t, l.answeredRequestAt):
		return
	case t.phase == phaseLaunching && !t.lease.held:
		return // holdForLease grants it once the task is on disk
	case t.lease.held && len(l.asked) > 0 && !c.now.Before(l.answeredRequestAt.Add(t.info.Lease/2)):
		return // wait for the renewal in flight, or the task could expire before it
	}
	t.lease.until = l.answeredRequestAt.Add(t.info.Lease)
	c.timers.arm(&t.lease.timer, t.lease.until)
	if t.lease.held {
		t.lease.held = false
		c.startContainer(t, false)
		return
	}
	c.emit(Renew{Container: t.container, Seq: l.answeredSeq, Lease: t.info.Lease})
}

// holdForLease reports whether a task, which is on disk, has to wait for its lease before it may be
// started.
func (c *Core) holdForLease(t *task) bool {
	if t.lease == nil {
		return false
	}
	t.lease.held = true
	c.grantLease(t)
	return true
}

// killForExpiredLease kills a task whose lease has expired. A supervisor does so too, but a
// container that is still being prepared has none.
func (c *Core) killForExpiredLease(t *task) {
	if !t.state.Terminal() {
		c.killTask(t, 0, offer.ReasonLeaseExpired, "its lease of "+t.info.Lease.String()+" was not renewed in time")
	}
}

// resetLeases forgets the renewals of a closed connection. Tasks whose lease was not yet granted
// never start, because their framework may have been notified of that. They are dropped only on the
// next connection, so that a master whose messages are refused causes no journal write.
func (c *Core) resetLeases() {
	l := &c.leases
	l.answeredSeq, l.answeredRequestAt, l.asked = 0, time.Time{}, nil
	c.timers.stop(&l.timer)
	for t := range l.tasks.all {
		t.lease.late = t.lease.late || t.phase == phaseLaunching
	}
}

// dropUnleased drops the tasks that resetLeases marked.
func (c *Core) dropUnleased() {
	for t := range c.leases.tasks.all {
		if t.lease.late {
			c.update(t, c.report(t, offer.Dropped, offer.ReasonLeaseExpired, "the connection to the master broke before its lease began"), nil)
		}
	}
}

// addLease tracks a task's lease until dropLease.
func (c *Core) addLease(t *task) {
	if t.info.Lease > 0 && t.hasOwnContainer() {
		t.lease = &lease{timer: timer{kind: timerLease, task: t}}
		c.leases.tasks.put(t.container, t)
	}
}

func (c *Core) dropLease(t *task) {
	if t.lease != nil {
		c.timers.stop(&t.lease.timer)
		c.leases.tasks.remove(t.container)
	}
}
