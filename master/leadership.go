package master

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/host/recording"
	"github.com/meros-project/meros/internal/host/runloop"
	"github.com/meros-project/meros/master/internal/duty"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/hold"
)

// viewAge is how old a view that is handed to a query may be.
const viewAge = 50 * time.Millisecond

// An epoch (a "reign" in the API) is one term of leadership: a core built from the registry, its
// event loop, and the connections attached meanwhile. All of it is discarded when the Term ends.
// Only the loop's goroutine may use the core.
type epoch struct {
	m                *Master
	term             election.Term
	forDuties        *duty.Term
	log              *slog.Logger
	cluster          offer.ClusterID
	core             stateMachine
	loop             runloop.Runner[mastercore.Event]
	propose          *proposer
	current          mastercore.Event // the event being stepped, for the report of a panic
	timedAllocations uint64           // allocation runs timed so far; loop only
	laggingMasters   atomic.Value     // string: the masters that hold the feature level back

	idle atomic.Pointer[chan struct{}] // closed when nothing is left to do; see flush

	recorder eventRecorder // nil when nothing is recorded

	serviceNames sync.Map // *heldNames by principal

	view        atomic.Pointer[publishedView]
	viewWanted  atomic.Bool // viewWaiters is not empty
	viewMu      sync.Mutex
	viewWaiters []chan struct{} // closed when a view was published

	since           time.Time
	beganOnHold     bool
	clock           func() time.Time
	running         *leaderClock
	explainRequests chan *explainRequest  // for the core
	holdRequests    chan chan hold.Report // likewise
	nextExplainAt   time.Time             // no explain request is answered before this time; loop only

	poolCalls chan poolCall
	refusals  refusalWatch

	surveyRequest atomic.Value // *surveyRequest
	surveyPause   atomic.Int64 // the least time until the next survey

	mu      sync.Mutex
	closed  bool
	conns   map[mastercore.ConnID]*conn
	calls   map[uint64]func(error) // operators' calls by token
	lastTok uint64

	// The remaining fields collect the work of one call of perform.
	touched []*conn
	writes  []mastercore.Propose
	answers []answered
	notes   []mastercore.Note
}

type publishedView struct {
	view *mastercore.View
	at   time.Time
}

// steppable wraps the core so that the loop also publishes views and wakes for explain requests.
type steppable struct{ ep *epoch }

func (s steppable) Deadline() time.Time {
	at := s.ep.core.Deadline()
	if len(s.ep.explainRequests) > 0 && (at.IsZero() || s.ep.nextExplainAt.Before(at)) {
		return s.ep.nextExplainAt
	}
	return at
}

func (s steppable) Step(now time.Time, ev mastercore.Event, out []mastercore.Effect) []mastercore.Effect {
	if rec := s.ep.recorder; rec != nil && !rec.Follows(now) {
		ev = rec.Event(now, ev, out)
	}
	out = s.ep.core.Step(now, ev, out)
	if s.ep.viewWanted.Load() {
		s.ep.publishView()
	}
	return out
}

func newEpoch(m *Master, term election.Term) *epoch {
	view := m.fsm.view()
	ep := &epoch{m: m, term: term, log: m.log.With("reign", term.Reign()), cluster: view.ClusterID(),
		conns: map[mastercore.ConnID]*conn{}, calls: map[uint64]func(error){}, explainRequests: make(chan *explainRequest, maxExplainRequests),
		holdRequests: make(chan chan hold.Report, 1),
		poolCalls:    make(chan poolCall)}
	clock := m.clock()
	now := clock()
	ep.since, ep.clock, ep.nextExplainAt = now, clock, now
	ep.forDuties = &duty.Term{Reign: term.Reign(), Cluster: ep.cluster, Since: now, Log: ep.log,
		Commit: ep.commit, View: ep.readView, Go: m.wg.Go}
	ep.laggingMasters.Store(notYetKnown)
	ep.core = m.newCore(now, term.Reign(), view)
	ep.running = newLeaderClock(m, view.Items(), term.Reign(), time.Now())
	ep.startRecording(now)
	cfg := runloop.Config[mastercore.Event, mastercore.Effect]{
		Now:     clock,
		Core:    steppable{ep},
		Tick:    mastercore.Tick{},
		Perform: ep.perform,
		Between: ep.betweenBatches,
		Busy:    ep.recordBusy,
		Inbox:   m.cfg.MaxPending,
		Record:  func(_ time.Time, ev mastercore.Event) { ep.current = ev },
	}
	if ep.recorder != nil {
		cfg.Settled = ep.recorder.Settled
	}
	ep.loop = runloop.New(cfg)
	ep.propose = &proposer{term: term, answer: ep.loop.Complete, encode: ep.encode, took: m.instruments.committed, log: ep.log}
	ep.publishView()
	ep.beganOnHold = ep.view.Load().view.OnHold()
	return ep
}

// run serves until the Term or ctx ends (nil), or the core fails.
func (ep *epoch) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := make(chan struct{})
	go func() {
		defer close(stop)
		select {
		case <-ep.term.Done():
			cancel()
		case <-ctx.Done():
		}
	}()
	raised := make(chan struct{})
	go func() { defer close(raised); ep.raiseLevels(ctx) }()
	for _, d := range ep.m.duties {
		if d.lead != nil {
			d.lead(ctx, ep)
		}
	}
	err := goexit.Await(func() error { return ep.runLoop(ctx) }) // hooks and allocators run there
	cancel()
	<-stop
	<-raised
	ep.end(err)
	ep.stopRecording(err)
	return err
}

// runLoop runs the event loop and turns a panic into an error, which stops this master: its state
// cannot be trusted. The peer whose message caused it is refused for good where that loses no
// tasks, so that it does not crash the next leader too.
func (ep *epoch) runLoop(ctx context.Context) (err error) {
	defer func() {
		p := recover()
		if p == nil {
			return
		}
		err = fmt.Errorf("master: the core failed in reign %d: %v", ep.term.Reign(), p)
		ep.current = recording.Plain(ep.current)
		ep.log.Error("the core failed", "panic", p, "event", fmt.Sprintf("%T %+v", ep.current, ep.current), "stack", string(debug.Stack()))
		if ev, ok := ep.current.(mastercore.Received); ok {
			ep.quarantine(ev)
		}
	}()
	return ep.loop.Run(ctx)
}

func (ep *epoch) quarantine(ev mastercore.Received) {
	ep.mu.Lock()
	c := ep.conns[ev.Conn]
	ep.mu.Unlock()
	if c == nil {
		return
	}
	const why = "this message brought the master down"
	switch k := ev.Message.Kind(); {
	case k >= message.KindSlaveRegister && k < message.KindSlaveRegistered:
		c.sendNow(ep.envelope(&message.SlaveRefused{Reason: offer.ReasonInternal, Message: why}))
	default:
		c.sendNow(ep.envelope(&message.Error{Reason: offer.ReasonInternal, Message: why, Final: true}))
	}
	c.close()
}

// lostLeadership is the answer to a change that a later leader may still commit.
func lostLeadership() error {
	return doubt.Mark(offer.Refuse(offer.ReasonNotLeader, "the master lost leadership; "+doubt.Unknown))
}

// end fails the pending operator calls, and closes each connection after sending it the new leader.
func (ep *epoch) end(err error) {
	ep.mu.Lock()
	ep.closed = true
	conns, calls := ep.conns, ep.calls
	ep.conns, ep.calls = nil, nil
	ep.mu.Unlock()
	for _, done := range calls {
		done(lostLeadership())
	}
	leader, _ := ep.m.leaderMessage()
	if err != nil {
		leader = &message.Leader{}
	}
	for _, c := range conns {
		c.sendNow(message.Envelope{Cluster: ep.cluster, Message: leader})
		c.close()
	}
}

// attach adds a connection to the epoch. It returns false if the epoch has ended.
func (ep *epoch) attach(c *conn) bool {
	ep.mu.Lock()
	defer ep.mu.Unlock()
	if ep.closed {
		return false
	}
	ep.conns[c.id] = c
	return true
}

// detach tells the core that a connection has ended.
func (ep *epoch) detach(id mastercore.ConnID) {
	ep.mu.Lock()
	_, known := ep.conns[id]
	delete(ep.conns, id)
	ep.mu.Unlock()
	if known {
		ep.loop.Complete(mastercore.Disconnected{Conn: id})
	}
}

func (ep *epoch) envelope(m message.Message) message.Envelope {
	return message.Envelope{Cluster: ep.cluster, Reign: ep.term.Reign(), Message: m}
}

// operate queues an operator's call. It calls answer exactly once, at the latest when the epoch
// ends.
func (ep *epoch) operate(ctx context.Context, principal string, call message.Operate, answer func(error)) {
	if refusal := ep.checkLaterSlaves(call); refusal != nil {
		answer(refusal)
		return
	}
	release, err := ep.m.access.calls.Take(ctx, "operator calls", ep.m.cfg.MaxCalls)
	if err != nil {
		answer(refusalOf(err))
		return
	}
	done := func(refusal error) {
		release()
		if refusal == nil {
			ep.m.logDestruction(ctx, call)
			ep.m.checkUnits(&call)
		}
		answer(refusal)
	}
	ep.mu.Lock()
	if ep.closed {
		ep.mu.Unlock()
		done(offer.Refuse(offer.ReasonNotLeader, "this master does not lead"))
		return
	}
	ep.lastTok++
	token := ep.lastTok
	ep.calls[token] = done
	ep.mu.Unlock()
	if err := ep.loop.Post(ctx, mastercore.Called{Token: token, Principal: principal, Call: call}); err != nil {
		ep.answer(token, offer.Refuse(offer.ReasonShuttingDown, "the master is about to stop"))
	}
}

func (ep *epoch) answer(token uint64, refusal error) {
	ep.mu.Lock()
	done := ep.calls[token]
	delete(ep.calls, token)
	ep.mu.Unlock()
	if done != nil {
		done(refusal)
	}
}

// publishView stores a fresh view and wakes the readers that wait for it.
func (ep *epoch) publishView() {
	ep.view.Store(&publishedView{view: ep.core.View(), at: time.Now()})
	ep.viewMu.Lock()
	defer ep.viewMu.Unlock()
	ep.viewWanted.Store(false)
	for _, ready := range ep.viewWaiters {
		close(ready)
	}
	ep.viewWaiters = nil
}

// expireView makes the next query wait for a fresh view, so that callers read their own writes.
func (ep *epoch) expireView() {
	ep.view.Store(&publishedView{view: ep.view.Load().view})
}

// readView returns a view that is at most viewAge old. If ctx or the loop ends first, it returns
// the newest one.
func (ep *epoch) readView(ctx context.Context) *mastercore.View {
	v := ep.view.Load()
	if time.Since(v.at) < viewAge {
		return v.view
	}
	ready := make(chan struct{})
	ep.viewMu.Lock()
	ep.viewWaiters = append(ep.viewWaiters, ready)
	ep.viewWanted.Store(true)
	ep.viewMu.Unlock()
	ep.loop.Complete(mastercore.Tick{})
	select {
	case <-ready:
	case <-ctx.Done():
	case <-ep.loop.Done():
	}
	return ep.view.Load().view
}
