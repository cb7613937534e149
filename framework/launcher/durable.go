package launcher

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/offer"
)

// durable is the part of a Launcher with a store that outlives sessions: the calls that wait for an
// answer. Each goes to the queue while this instance leads, and over the uplink while it stands by.
//
// One mutex guards it, its queue and its uplink. It is taken before that of a Launcher. Users'
// callbacks run after it is released.
type durable struct {
	l       *Launcher
	encoder encoder

	mu      sync.Mutex
	calls   map[uint64]*call
	numbers uint64
	stopped bool
	session *framework.Session
	queue   *queue // nil unless the session was subscribed
	uplink  uplink
	later   []func() // to run when mu is released
}

func (d *durable) unlock() {
	later := d.later
	d.later = nil
	d.mu.Unlock()
	for _, f := range later {
		f()
	}
}

// after runs f with the lock held, as a handler, unless the session has been replaced.
func (d *durable) after(wait time.Duration, f func()) {
	d.session.After(wait, func(_ context.Context, s *framework.Session) error {
		d.mu.Lock()
		defer d.unlock()
		if d.session == s {
			f()
		}
		return nil
	})
}

func (d *durable) maxTasks() int { return cmp.Or(d.l.cfg.Core.MaxTasks, 200_000) }

func (d *durable) add(c *call) (stop func(), err error) {
	d.mu.Lock()
	defer d.unlock()
	switch {
	case d.stopped:
		return nil, ErrStopped
	case len(d.calls) >= 2*d.maxTasks():
		return nil, offer.Refuse(offer.ReasonLimitReached,
			fmt.Sprintf("launcher: %d requests wait for an answer (allowed: twice Config.Core.MaxTasks): try again later", len(d.calls)))
	}
	d.numbers++
	c.number = d.numbers
	d.calls[c.number] = c
	switch {
	case d.queue != nil && d.queue.ready:
		d.stamp(c)
		d.queue.serve(c)
		d.queue.flush()
	case d.queue == nil && d.session != nil:
		d.uplink.add(c)
	}
	return func() { d.abandon(c) }, nil
}

// stamp notes that a call goes to a leader now, perhaps not for the first time.
func (d *durable) stamp(c *call) {
	if now := d.session.Now(); c.sent.IsZero() {
		c.sent = now
	} else {
		c.age = max(now.Sub(c.sent), 1)
	}
}

func (d *durable) abandon(c *call) {
	d.mu.Lock()
	defer d.unlock()
	if c.over {
		return
	}
	c.end()
	delete(d.calls, c.number)
	if d.queue == nil && d.session != nil {
		d.uplink.drop(c)
	}
}

func (c *call) end() {
	c.over = true
	if j := c.waitsFor; j != nil {
		j.waiters = slices.DeleteFunc(j.waiters, func(other *call) bool { return other == c })
	}
}

// answer ends a call. Those of other instances have no number here, and are answered under the lock.
func (d *durable) answer(c *call, r Result, err error) {
	if c.over {
		return
	}
	c.end()
	if c.number == 0 {
		c.done(r, err)
		return
	}
	delete(d.calls, c.number)
	d.later = append(d.later, func() { c.done(r, err) })
}

// pending returns the calls that wait, oldest first.
func (d *durable) pending() []*call {
	return slices.SortedFunc(maps.Values(d.calls), func(a, b *call) int { return cmp.Compare(a.number, b.number) })
}

// attach forgets what belonged to another session. The calls that wait are sent again later.
func (d *durable) attach(s *framework.Session) {
	if d.session == s {
		return
	}
	if d.queue != nil {
		d.queue.closed = true
	}
	d.session, d.queue, d.uplink = s, nil, uplink{d: d, stream: d.uplink.stream}
}

func (d *durable) detach() {
	d.mu.Lock()
	defer d.unlock()
	d.attach(nil)
}

// setStopped marks the start and the end of Run.
func (d *durable) setStopped(stopped bool) {
	d.mu.Lock()
	defer d.unlock()
	if d.stopped = stopped; stopped {
		for _, c := range d.pending() {
			d.answer(c, Result{}, ErrStopped)
		}
	}
}

// lead returns the launcher that works for a subscribed session, and makes it the first time.
func (d *durable) lead(ctx context.Context, s *framework.Session) (*Launcher, error) {
	d.mu.Lock()
	defer d.unlock()
	d.attach(s)
	if d.queue == nil {
		q, err := newQueue(ctx, d)
		if err != nil {
			return nil, err
		}
		d.queue = q
	}
	d.queue.dropPeers(func(*peer) bool { return true }) // their numbers were those of the last connection
	return d.queue.launcher, nil
}

// current returns the Launcher that places tasks: l itself, or that of its queue.
func (l *Launcher) current() *Launcher {
	if d := l.durable; d != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.queue != nil {
			return d.queue.launcher
		}
	}
	return l
}

// Started implements framework.InstanceReceiver.
func (l *Launcher) Started(_ context.Context, s *framework.Session) {
	if d := l.durable; d != nil {
		d.mu.Lock()
		defer d.unlock()
		if d.attach(s); d.queue == nil {
			d.uplink.restart()
		}
	}
}

// InstanceMessage implements framework.InstanceReceiver. Stand-by instances send their requests to
// the leading one with it.
func (l *Launcher) InstanceMessage(_ context.Context, s *framework.Session, from framework.Instance, data []byte) {
	d := l.durable
	if d == nil {
		return
	}
	f, err := decodeFrame(data, l.cfg.Core)
	if err != nil {
		l.log.Warn("discarding a malformed message from another instance", "err", err)
		return
	}
	d.mu.Lock()
	defer d.unlock()
	switch {
	case d.session != s:
	case from == framework.LeadingInstance && d.queue == nil:
		d.uplink.receive(f)
	case from != framework.LeadingInstance && d.queue != nil && d.queue.ready:
		d.queue.receive(from, f)
	}
}
