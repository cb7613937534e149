package launcher

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/calendar"
	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/offer"
)

// durable is the part of a Launcher with a store that outlives sessions: the calls that wait for an
// answer. Each goes to the leader's queue while this instance leads, and over the uplink while it
// stands by.
type durable struct {
	l        *Launcher
	preparer queue.Preparer
	zones    calendar.Zones
	inbox    inbox

	runChecks atomic.Value // *runChecks, from Run on; an atomic.Pointer would compile in every importer

	// Launcher.mu guards the rest.
	calls   map[uint64]*call
	numbers uint64
	session *framework.Session
	leader  *leadership // nil unless the session was subscribed
	uplink  uplink
	replies []*call // whose callbacks run when the lock is released
}

// An inbox takes calls from any goroutine, and the handlers' goroutine empties it. Thousands of
// callers therefore never queue for the lock that the handlers need.
type inbox struct {
	waiting atomic.Int64 // calls without an answer

	mu      sync.Mutex
	letters []letter
	session *framework.Session
	armed   bool  // the session will empty it
	stopped error // what requests fail with once Run has returned
}

// A letter brings a new call, or says that its caller has left.
type letter struct {
	call *call
	left bool
}

// A call is a request of this instance.
type call struct {
	request *queue.Request
	done    func(queue.Answer, error)

	number uint64
	sent   time.Time // when it first went to a leader; zero before that
	over   bool
	answer queue.Answer
	err    error
}

// unlock releases Launcher.mu, and then runs the callbacks of the calls that were answered.
func (l *Launcher) unlock() {
	var replies []*call
	if d := l.durable; d != nil {
		replies, d.replies = d.replies, nil
	}
	l.mu.Unlock()
	for _, c := range replies {
		c.done(c.answer, c.err)
	}
}

// after runs f with the lock held, as a handler, unless the session has been replaced.
func (d *durable) after(wait time.Duration, f func()) {
	d.session.After(wait, func(_ context.Context, s *framework.Session) error {
		d.l.mu.Lock()
		defer d.l.unlock()
		if d.session == s {
			f()
		}
		return nil
	})
}

func (d *durable) add(c *call) error {
	if n, limit := d.inbox.waiting.Add(1), 2*int64(d.l.cfg.Core.MaxTasks); n > limit {
		d.inbox.waiting.Add(-1)
		return offer.Refuse(offer.ReasonLimitReached,
			fmt.Sprintf("launcher: %d requests wait for an answer (allowed: twice Config.Core.MaxTasks): try again later", limit))
	}
	if err := d.deliver(letter{call: c}); err != nil {
		d.inbox.waiting.Add(-1)
		return err
	}
	return nil
}

// deliver puts a letter in the inbox, unless Run has returned.
func (d *durable) deliver(m letter) error {
	in := &d.inbox
	in.mu.Lock()
	if err := in.stopped; err != nil {
		in.mu.Unlock()
		return err
	}
	in.letters = append(in.letters, m)
	session, armed := in.session, in.armed
	in.armed = session != nil
	in.mu.Unlock()
	switch {
	case session == nil:
		d.l.mu.Lock()
		d.emptyInbox()
		d.l.unlock()
	case !armed:
		session.After(0, d.onLetters)
	}
	return nil
}

func (d *durable) onLetters(ctx context.Context, s *framework.Session) error {
	l := d.l
	l.mu.Lock()
	leading := d.session == s && d.leader.serving()
	l.busy = leading // the Tick below does what follows
	d.emptyInbox()
	l.unlock()
	if !leading {
		return nil
	}
	_, err := l.handle(ctx, s, launchercore.Tick{})
	return err
}

func (d *durable) emptyInbox() {
	in := &d.inbox
	in.mu.Lock()
	letters := in.letters
	in.letters, in.armed = nil, false
	in.mu.Unlock()
	var fresh []*call
	for _, m := range letters {
		if m.left {
			d.forward(fresh)
			fresh = nil
			d.abandon(m.call)
			continue
		}
		d.numbers++
		m.call.number = d.numbers
		d.calls[d.numbers] = m.call
		fresh = append(fresh, m.call)
	}
	d.forward(fresh)
}

// forward sends new calls on, unless they have to wait for a session or for the store to be read.
func (d *durable) forward(calls []*call) {
	switch {
	case len(calls) == 0:
	case d.leader.serving():
		d.leader.serve(calls)
	case d.standingBy():
		d.uplink.add(calls)
	}
}

func (d *durable) standingBy() bool { return d.leader == nil && d.session != nil }

// stamp notes that a call goes to a leader now, perhaps not for the first time.
func (d *durable) stamp(c *call, now time.Time) {
	if c.sent.IsZero() {
		c.sent = now
		return
	}
	c.request = c.request.Fresh()
	c.request.Age = max(now.Sub(c.sent), 1)
}

// end reports whether the call was still waiting.
func (d *durable) end(c *call) bool {
	if c.over {
		return false
	}
	c.over = true
	delete(d.calls, c.number)
	d.inbox.waiting.Add(-1)
	return true
}

func (d *durable) abandon(c *call) {
	switch {
	case !d.end(c):
	case d.leader.serving():
		d.leader.step(queue.Withdrawn{Request: c.request, Left: true})
	case d.standingBy():
		d.uplink.drop(c)
	}
}

func (d *durable) answer(c *call, a queue.Answer, err error) {
	if d.end(c) {
		c.answer, c.err = a, err
		d.replies = append(d.replies, c)
	}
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
	if d.leader != nil {
		d.leader.closed = true
		d.l.reset()
	}
	d.session, d.leader, d.uplink = nil, nil, uplink{d: d, stream: d.uplink.stream}
	d.inbox.mu.Lock()
	d.inbox.session = s
	d.inbox.mu.Unlock()
	d.emptyInbox() // the last session will not
	d.session = s
}

func (d *durable) detach() {
	d.l.mu.Lock()
	defer d.l.unlock()
	d.attach(nil)
}

// A stoppedError is ErrStopped with its cause. It does not wrap the masters' refusal, which callers
// would take for that of their request.
type stoppedError string

func (why stoppedError) Error() string { return "launcher: stopped: " + string(why) }
func (stoppedError) Unwrap() error     { return ErrStopped }

// stoppedBy returns the error for requests after Run has returned err.
func stoppedBy(err error) error {
	if why := hosted.Explain(err); why != "" {
		return stoppedError(why)
	}
	return ErrStopped
}

// setStopped marks the end of Run, or with nil its start.
func (d *durable) setStopped(stopped error) {
	d.l.mu.Lock()
	defer d.l.unlock()
	d.inbox.mu.Lock()
	d.inbox.stopped = stopped
	d.inbox.mu.Unlock()
	if stopped != nil {
		d.emptyInbox()
		for _, c := range d.pending() {
			d.answer(c, queue.Answer{}, doubt.Mark(fmt.Errorf("%w; %s", stopped, doubt.Unknown)))
		}
	}
}

// subscribed makes this instance the leader for the session, unless it is already.
func (d *durable) subscribed(s *framework.Session) {
	d.l.mu.Lock()
	defer d.l.unlock()
	d.attach(s)
	d.l.attach(s)
	if d.leader == nil {
		d.leader = &leadership{durable: d, peers: map[framework.Instance]*peer{}}
		d.leader.load(s)
	} else if d.leader.serving() {
		d.leader.dropPeers(func(*peer) bool { return true }) // their numbers were those of the last connection
		d.leader.step(queue.Reconnected{})
		if r := d.leader.reader; r != nil {
			r.readLimit() // this master may have another
		}
	}
}

// Started implements framework.InstanceReceiver.
func (l *Launcher) Started(_ context.Context, s *framework.Session) {
	if d := l.durable; d != nil {
		l.mu.Lock()
		defer l.unlock()
		d.attach(s)
		if d.standingBy() {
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
	f, err := decodeFrame(data, l.placement.Load(), &d.preparer)
	if err != nil {
		l.log.Warn("discarding a malformed message from another instance", "err", err)
		return
	}
	l.mu.Lock()
	defer l.unlock()
	switch {
	case d.session != s:
	case from == framework.LeadingInstance && d.standingBy():
		d.uplink.receive(f)
	case from != framework.LeadingInstance && d.leader.serving():
		d.leader.receive(from, f)
	}
}
