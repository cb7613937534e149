package framework

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/frameworkcore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/internal/host/runloop"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

const (
	minBackoff   = 50 * time.Millisecond
	maxBackoff   = 5 * time.Second
	flushTimeout = time.Second // for what was sent when the session ends

	unknownHeartbeat = 15 * time.Second // until a master has named its interval
)

// A link keeps one connection to whoever leads, and makes a new one when it is lost.
type link struct {
	name     string // of the framework
	detector election.Detector
	own      *transport.AddressDetector // closed with the link; nil if the detector is the user's
	dialer   transport.Dialer
	log      *slog.Logger
	exited   func(error) // see goexit.Group

	announced atomic.Int64 // the interval of heartbeats that a master has named last; zero before
	// noFailover says that the master kills the framework's tasks as soon as its connection closes.
	noFailover atomic.Bool

	// Of the loop that performs effects.
	pending []message.Envelope

	mu       sync.Mutex
	conn     *transport.Conn // the present one
	number   uint64          // of the present one
	identity message.Envelope
	leader   election.Peer // at the other end of conn once it has answered as the leader
}

func newLink(cfg Config, log *slog.Logger) *link {
	l := &link{name: cfg.Name, log: log}
	l.noFailover.Store(cfg.FailoverTimeout < 0)
	exited := func(exit error) { l.exited(exit) } // which Run sets
	l.detector = transport.GuardDetector(cfg.Detector, exited)
	network := goexit.GuardDials(cfg.Network, exited)
	l.dialer = transport.Dialer{Network: network, TLS: cfg.TLS, Domain: cfg.TLSDomain, Insecure: cfg.Insecure}
	if own := transport.Leaders(l.detector, cfg.Masters, l.dialer, log); own != nil {
		l.detector, l.own = own, own
		l.dialer.Network = own.Network()
	}
	return l
}

// spareEvents are what sessions put the events of a frame into.
var spareEvents transport.Spare[frameworkcore.Event]

type loop = runloop.Runner[frameworkcore.Event]

// run finds the leader and reads from it, again and again, until ctx ends.
func (l *link) run(ctx context.Context, lp loop) {
	if l.own != nil {
		defer l.own.Close()
	}
	backoff := retry.Backoff{First: minBackoff, Max: maxBackoff}
	var last election.Peer
	var trouble transport.Complaint
	for ctx.Err() == nil {
		leader, err := l.detector.Detect(ctx, election.Peer{})
		if err == nil {
			if leader != last { // it may have been elected this very moment, and not be ready yet
				backoff.Reset()
				last = leader
			}
			var alive bool
			if alive, err = l.session(ctx, lp, leader); alive {
				backoff.Reset()
				trouble.Over()
			}
		}
		if ctx.Err() != nil {
			return
		}
		pause := backoff.Next()
		trouble.Failed(l.log, "not connected to the leader", fmt.Sprint(err), "leader", leader.Address, "again_in", pause)
		transport.BackOff(ctx, l.detector, leader, pause/2+rand.N(pause/2+1))
	}
}

// session serves one connection to its end. Alive says that the master has answered with more than who leads.
func (l *link) session(ctx context.Context, lp loop, leader election.Peer) (alive bool, err error) {
	nc, err := l.dialer.DialLeader(ctx, l.detector, leader)
	if err != nil {
		return false, err
	}
	c := transport.NewConn(nc, transport.ConnConfig{MaxQueueBytes: transport.UplinkQueueBytes})
	defer c.Close()
	l.mu.Lock()
	l.number++
	l.conn = c
	number := l.number
	l.mu.Unlock()
	stop := context.AfterFunc(ctx, func() { c.CloseAfterFlush(flushTimeout) })
	defer stop()
	wctx, cancel := context.WithCancel(ctx)
	watch := goexit.Group{Exited: l.exited}
	watch.Go(func() {
		if p, err := transport.Successor(wctx, l.detector, leader, c); err == nil { // this one may hang, or be cut off without knowing
			l.log.Info("another master leads", "address", p.Address)
			_ = c.Close()
		}
	})
	watch.Go(func() {
		// The old connection closes first: a second subscription beside a live one would end the session.
		// Without failover it is kept, since after a partition it may only be slow to retransmit.
		if l.dialer.AwaitForgotten(wctx, leader.Address, c, l.heartbeat) && !l.noFailover.Load() {
			l.log.Warn("the connection to the leader is silent although a new one works; reconnecting", "leader", leader.Address)
			_ = c.Close()
		}
	})
	defer watch.Wait()
	defer cancel()
	l.log.Info("connected", "leader", leader.Address)
	if err := lp.Post(ctx, frameworkcore.Connected{Conn: number}); err != nil {
		return false, err
	}
	defer lp.Complete(frameworkcore.Disconnected{Conn: number})
	var envs []message.Envelope
	var events []frameworkcore.Event
	for {
		if envs, err = c.Receive(envs); err != nil {
			if ctx.Err() != nil {
				<-c.Done() // what was sent last, such as an acknowledgement, goes out
			}
			return alive, err
		}
		events = spareEvents.Room(events, len(envs))
		for _, e := range envs {
			if _, is := e.Message.(*message.Leader); !is && !alive {
				alive = true
				l.leads(leader)
				defer l.leads(election.Peer{})
			}
			l.noteAdmission(ctx, e.Message)
			events = append(events, frameworkcore.FromMaster{Conn: number, Envelope: e})
		}
		if err := lp.PostAll(ctx, events); err != nil {
			return alive, err
		}
		envs, events = transport.Envelopes.Emptied(envs), spareEvents.Emptied(events)
	}
}

func (l *link) noteAdmission(ctx context.Context, m message.Message) {
	switch m := m.(type) {
	case *message.Subscribed:
		l.announced.Store(int64(m.Heartbeat))
	case *message.StandBy:
		l.announced.Store(int64(m.Heartbeat))
	default:
		return
	}
	hosted.ReportAdmission(ctx, l.name)
}

func (l *link) heartbeat() time.Duration {
	return cmp.Or(time.Duration(l.announced.Load()), unknownHeartbeat)
}

// leads notes who is at the other end; the zero Peer means nobody.
func (l *link) leads(p election.Peer) {
	if l.own != nil {
		p.Address = l.own.Route(p.Address)
	}
	l.mu.Lock()
	l.leader = p
	l.mu.Unlock()
}

// send queues a message for flush, on the connection if it is still the present one. Loop only.
func (l *link) send(number uint64, m message.Message) {
	l.mu.Lock()
	present := number == l.number
	l.mu.Unlock()
	if present {
		l.pending = append(l.pending, l.envelope(m))
	}
}

func (l *link) envelope(m message.Message) message.Envelope {
	return message.Envelope{Cluster: l.identity.Cluster, Reign: l.identity.Reign, Message: m}
}

// know remembers whose messages the session has accepted, to say so in its own. Loop only.
func (l *link) know(cluster offer.ClusterID, reign uint64) {
	if l.own != nil && cluster != l.identity.Cluster {
		l.own.Belong(string(cluster))
	}
	l.identity.Cluster, l.identity.Reign = cluster, reign
}

// flush writes what was queued, in one go. Loop only.
func (l *link) flush() {
	if len(l.pending) == 0 {
		return
	}
	l.mu.Lock()
	c := l.conn
	l.mu.Unlock()
	if c != nil {
		if err := c.Send(l.pending...); err != nil && c.Err() == nil { // one that is closed ends where it is read
			l.log.Error("failed to send a message to the master", "err", err)
		}
	}
	clear(l.pending)
	l.pending = l.pending[:0]
}

// awaitRoom slows a caller that sends bulk data faster than the master takes it.
func (l *link) awaitRoom(ctx context.Context, m message.Message) {
	if _, accepts := m.(*message.Accept); !accepts && !message.BestEffort(m) {
		return
	}
	l.mu.Lock()
	c := l.conn
	l.mu.Unlock()
	if c != nil {
		c.AwaitRoom(ctx)
	}
}

// reconnect drops the present connection at once; run makes another.
func (l *link) reconnect() {
	l.mu.Lock()
	c := l.conn
	l.mu.Unlock()
	if c != nil {
		_ = c.Close()
	}
}
