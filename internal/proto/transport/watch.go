package transport

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// A watch is a pooled connection on which a master says who leads.
type watch struct {
	pool      *Pool
	addr      string
	opened    time.Time
	mayDetour bool
	patient   bool               // see Dialer
	cancel    context.CancelFunc // ends the dial, or closes conn
	connected atomic.Bool        // the dial has reached a port

	// pool.mu guards the rest.
	conn      *Conn // nil while it dials
	dialTook  time.Duration
	leaf      *x509.Certificate // that it presented; nil if unknown
	disown    func() bool       // keeps cancel from closing conn
	latest    watchStatus
	users     int
	asked     time.Time
	overdue   *time.Timer // nil unless an answer is due
	reporting bool        // a report is unanswered
	refused   bool        // its master has named another leader to a Promote, since the last Uplink
	uplink    *Uplink     // nil until it is promoted
}

// A watchStatus is a master's last answer.
type watchStatus struct {
	leader    *message.Leader // nil before the first answer
	cluster   offer.ClusterID
	reign     uint64 // zero unless that master leads
	at        time.Time
	roundTrip time.Duration // of the first answer
	err       error         // why the watch has ended
	changed   chan struct{} // closed at the next answer, or at the end
}

// run dials, and reads until the watch ends or an Uplink takes over.
func (w *watch) run(ctx context.Context) {
	p := w.pool
	dialer, leaf := p.dialer, p.leaf()
	if w.mayDetour {
		dialer.Network = p.detector.Network()
	}
	dialer.Network = notingNetwork{cmp.Or(dialer.Network, TCP()), &w.connected}
	dialer.Timeout = cmp.Or(dialer.Timeout, dial.Timeout) + p.Spread()/2 // as in ask
	dialer.patient = w.patient
	nc, err := dialer.Dial(ctx, w.addr, Node)
	if err != nil {
		w.fail(err)
		return
	}

	conn := NewConn(nc, ConnConfig{MaxQueueBytes: UplinkQueueBytes, Shed: ShedBestEffort})
	isDirect := !w.mayDetour || p.detector.Route(w.addr) == w.addr
	p.mu.Lock()
	if len(p.direct) >= maxRoutes {
		clear(p.direct)
	}
	p.direct[w.addr] = isDirect
	w.conn = conn
	w.dialTook = time.Since(w.opened)
	w.leaf = leaf
	w.disown = context.AfterFunc(ctx, func() { _ = conn.Close() })
	w.ask(message.Watch{})
	p.mu.Unlock()

	for {
		envs, err := conn.Receive(nil)
		if err != nil {
			w.fail(err) // first, or promote could still make an Uplink that waits for this goroutine
		}
		if uplink := w.observe(envs); uplink != nil {
			uplink.first <- envs
			return
		}
		if err != nil {
			_ = conn.Close()
			return
		}
	}
}

// A notingNetwork records whether its last dial has succeeded.
type notingNetwork struct {
	Network
	connected *atomic.Bool
}

func (n notingNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	nc, err := n.Network.Dial(ctx, addr)
	n.connected.Store(err == nil)
	return nc, err
}

// observe records the answers in envs. It returns the watch's Uplink, if it has one.
func (w *watch) observe(envs []message.Envelope) *Uplink {
	w.pool.mu.Lock()
	defer w.pool.mu.Unlock()
	for _, e := range envs {
		leader, ok := e.Message.(*message.Leader)
		isRedirect := w.uplink != nil && e.Reign != w.uplink.reign
		if !ok || isRedirect || w.latest.err != nil {
			continue
		}

		before := w.latest
		w.latest = watchStatus{leader: leader, cluster: e.Cluster, reign: e.Reign, at: time.Now(), roundTrip: before.roundTrip,
			changed: make(chan struct{})}
		if before.leader == nil {
			w.latest.roundTrip = time.Since(w.asked)
			delete(w.pool.failures, w.addr)
		}
		w.stopWaiting()
		close(before.changed)
	}
	return w.uplink
}

func (w *watch) status() watchStatus {
	w.pool.mu.Lock()
	defer w.pool.mu.Unlock()
	return w.latest
}

func (w *watch) askAgain() {
	w.pool.mu.Lock()
	defer w.pool.mu.Unlock()
	w.ask(message.Watch{})
}

func (w *watch) release() {
	w.pool.mu.Lock()
	defer w.pool.mu.Unlock()
	w.users--
	w.endIfUnused()
}

func (w *watch) fail(err error) {
	w.pool.mu.Lock()
	defer w.pool.mu.Unlock()
	if w.latest.err == nil {
		w.pool.pace(w, err)
		w.end(err)
	}
}

// The callers of the methods below hold pool.mu.

// ask sends a question. Without an answer the watch fails, since an idle connection may be dead.
func (w *watch) ask(question message.Watch) {
	if w.conn == nil || w.latest.err != nil {
		return
	}
	isAnswerDue := w.overdue != nil
	if !isAnswerDue || question.Slave != "" { // any answer will do, and repeats would pile up at a busy master
		_ = w.conn.Send(message.Envelope{Message: &question}) // or the reader fails too
	}
	if isAnswerDue {
		return
	}

	timeout := max(answerTimeout(w.latest.roundTrip), PollTimeout)
	if w.latest.leader == nil {
		timeout = dial.Timeout
	}
	timeout += w.pool.spread / 2 // a redial would only add to a busy master's work
	if w.patient && time.Since(w.opened) < maxRedialWait {
		timeout += min(3*w.dialTook, longWait) // what delayed the handshake may still delay answers
	}
	w.asked = time.Now()
	w.overdue = time.AfterFunc(timeout, func() { w.fail(fmt.Errorf("no answer in %s", timeout.Round(time.Millisecond))) })
}

func (w *watch) stopWaiting() {
	if w.overdue != nil {
		w.overdue.Stop()
	}
	w.overdue = nil
	w.reporting = false
}

// end takes the watch out of the pool. It closes the connection, unless that is an Uplink's.
func (w *watch) end(err error) {
	if w.latest.err != nil {
		return
	}
	delete(w.pool.watches, w.addr)
	w.stopWaiting()
	w.cancel()
	w.latest.err = err
	close(w.latest.changed)
}

func (w *watch) endIfUnused() {
	if w.users == 0 && w.uplink == nil && !slices.Contains(w.pool.kept, w.addr) {
		w.end(net.ErrClosed)
	}
}

// endIfRenewed keeps a slave from registering with a certificate that a handshake would not show or
// not accept any more.
func (w *watch) endIfRenewed(current *x509.Certificate) {
	if w.leaf == nil || w.uplink != nil {
		return
	}
	expiredSince := w.opened.Before(w.leaf.NotAfter) && time.Now().After(w.leaf.NotAfter)
	if expiredSince || !w.leaf.Equal(current) {
		w.end(errRenewed)
	}
}
