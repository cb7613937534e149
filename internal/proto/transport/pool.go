package transport

import (
	"context"
	"crypto/x509"
	"errors"
	"maps"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

var (
	errPaced   = errors.New("waiting to dial, so that the slaves do not all arrive at once")
	errRenewed = errors.New("this node's certificate was renewed or has expired")
)

// A Pool holds at most one watch for each address of a master. A slave's search for the leader, its
// reports and its registration share them, so a new leader need not shake hands with every slave.
// It is safe for concurrent use.
type Pool struct {
	dialer   Dialer
	detector *AddressDetector // finds detours to the leader; may be nil
	wg       sync.WaitGroup

	mu       sync.Mutex
	closed   bool
	watches  map[string]*watch
	kept     []string // addresses whose watches stay open without a user
	leader   string   // of the last Promote, until its Uplink closes
	followed string   // the address of the last Uplink

	// What one slave loses, all may have lost. So dials wait for a random part of spread.
	spread   time.Duration
	turn     time.Time // for any dial, after a lost connection
	failures map[string]failedDial
	// nextSearch delays further dials of a slave without a leader, other than the leader's. If each
	// slave dialled every master after a restart, most handshakes would be for nothing.
	nextSearch time.Time
	// recovering is true from the loss of a large cluster's last answered watch until the next Uplink.
	// Standbys then wait until standbyTurn, so that the masters first serve the slaves without a leader.
	recovering  bool
	standbyTurn time.Time
	// direct says which addresses have led to a master without a detour. One that fails to connect while
	// it is the leader's is forgotten.
	direct map[string]bool
}

type failedDial struct {
	err   error
	retry time.Time
	// overloads counts the handshakes in a row that the master refused or was too slow for. Each doubles
	// the next wait: even a refusal costs the master something.
	overloads int
	hung      bool // the handshake timed out, so the next one is not patient
}

const (
	maxDoublings  = 1 // a longer wait would outlast the leader's
	maxRedialWait = 2 * time.Minute

	minStandbyWait = 10 * time.Second
)

// NewPool returns an empty Pool. Close it when done.
func NewPool(d Dialer) *Pool {
	return &Pool{dialer: d, watches: map[string]*watch{}, failures: map[string]failedDial{}, direct: map[string]bool{}}
}

// Close closes the watches and waits for their goroutines. Close any Uplink first.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	for _, w := range p.watches {
		w.end(net.ErrClosed)
	}
	p.mu.Unlock()
	p.wg.Wait()
}

// maxSpread bounds what a master can ask for.
const maxSpread = time.Minute

// SetSpread applies a leader's message.Masters.Spread.
func (p *Pool) SetSpread(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spread = min(max(d, 0), maxSpread)
}

// Spread returns how long a master may take to serve all slaves. It is zero in a small cluster.
func (p *Pool) Spread() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.spread
}

// Keep leaves the watches at these addresses open from now on, and closes the other unused ones.
func (p *Pool) Keep(addresses []string) {
	leaf := p.leaf()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.kept = addresses
	for _, w := range p.watches {
		w.endIfUnused()
		w.endIfRenewed(leaf)
	}
}

// Missing returns those of the addresses that have no answered watch.
func (p *Pool) Missing(addresses []string) (missing []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, addr := range addresses {
		if w := p.watches[addr]; w == nil || w.latest.leader == nil {
			missing = append(missing, addr)
		}
	}
	return missing
}

// Open begins to dial these addresses, unless they have a watch or must wait. Keep them first.
func (p *Pool) Open(addresses []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, addr := range addresses {
		_, _ = p.open(addr) // the caller tries again
	}
}

// Report tells each of these masters that the slave reaches it, unless the last report is unanswered.
// It dials as Open does.
func (p *Pool) Report(addresses []string, slave offer.SlaveID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, addr := range addresses {
		if w, err := p.open(addr); err == nil && !w.reporting {
			w.reporting = true
			w.ask(message.Watch{Slave: slave})
		}
	}
}

// open returns the watch at an address, which may still be dialling. The caller holds p.mu.
func (p *Pool) open(addr string) (*watch, error) {
	now := time.Now()
	maps.DeleteFunc(p.failures, func(_ string, f failedDial) bool { return now.Sub(f.retry) > maxRedialWait })
	switch {
	case p.closed:
		return nil, net.ErrClosed
	case p.watches[addr] != nil:
		return p.watches[addr], nil
	case now.Before(p.failures[addr].retry):
		return nil, p.failures[addr].err
	case now.Before(p.turnFor(addr)):
		return nil, errPaced
	}

	ctx, cancel := context.WithCancel(context.Background())
	w := &watch{pool: p, addr: addr, opened: now, cancel: cancel, mayDetour: p.mayDetour(addr)}
	mayQueue := p.recovering || now.Before(p.standbyTurn) || p.spread > 0 && p.hasUplink()
	w.patient = mayQueue && !p.failures[addr].hung
	w.latest.changed = make(chan struct{})
	p.watches[addr] = w
	p.nextSearch = now.Add(p.spread + rand.N(p.spread+1))
	p.wg.Go(func() { w.run(ctx) })
	return w, nil
}

// mayDetour reports whether a dial of an address should also look for the leader at the other masters.
// After a restart, a slow connect to a known address means load and not NAT. The caller holds p.mu.
func (p *Pool) mayDetour(addr string) bool {
	isJustSlow := p.recovering && p.direct[addr]
	return addr == p.leader && p.detector != nil && !isJustSlow
}

// acquire returns the watch at an address once its master has answered. An earlier answer counts only
// if it is the master's claim to lead, and younger than maxAge. The caller releases the watch.
func (p *Pool) acquire(ctx context.Context, addr string, maxAge time.Duration) (*watch, error) {
	p.mu.Lock()
	w, err := p.open(addr)
	if err != nil {
		p.mu.Unlock()
		return nil, err
	}
	w.users++
	earlier := w.latest
	if earlier.reign > 0 && time.Since(earlier.at) < maxAge {
		p.mu.Unlock()
		return w, nil
	}
	w.ask(message.Watch{})
	p.mu.Unlock()

	select {
	case <-earlier.changed:
		err = w.status().err
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		w.release()
		return nil, err
	}
	return w, nil
}

// leaf returns the certificate that a dial would present, or nil if that is unknown.
func (p *Pool) leaf() *x509.Certificate {
	leaf, _ := Leaf(p.dialer.TLS)
	return leaf
}

// pace delays the next dials after a watch has failed. The caller holds p.mu.
func (p *Pool) pace(w *watch, err error) {
	now := time.Now()
	if w.latest.leader != nil {
		if now.After(p.turn) { // one turn for losses that come together
			p.turn = now.Add(rand.N(p.spread + 1))
		}
		if p.spread > 0 && !p.hasAnswerBesides(w) {
			p.recovering = true
		}
		return
	}

	if !w.connected.Load() { // it has cost the master nothing
		p.nextSearch = time.Time{}
		if w.addr == p.leader {
			delete(p.direct, w.addr)
		}
	}

	_, inHandshake := errors.AsType[handshakeError](err)
	tooSlow := w.conn != nil && now.Sub(w.opened) >= askTimeout
	overloaded := inHandshake || tooSlow // a full Mux refuses a handshake at once
	isStandby := p.hasUplink()           // such dials have a backoff of their own
	hung := inHandshake && errors.Is(err, context.DeadlineExceeded)

	failure, window := failedDial{err: err, hung: hung}, p.spread
	if overloaded && !isStandby {
		earlier := p.failures[w.addr].overloads
		failure.overloads = earlier + 1
		window = min(window<<min(earlier, maxDoublings), maxRedialWait)
	}
	failure.retry = now.Add(rand.N(window + 1))
	p.failures[w.addr] = failure
}

// turnFor returns when an address may be dialled. A slave that has lost only its own connection to the
// leader does not wait. The caller holds p.mu.
func (p *Pool) turnFor(addr string) time.Time {
	switch {
	case addr == p.followed && addr == p.leader:
		return time.Time{}
	case addr == p.leader:
		return p.turn
	case p.hasUplink():
		return maxTime(p.turn, p.standbyTurn)
	}

	turn := maxTime(p.turn, p.nextSearch)
	for _, w := range p.watches {
		turn = maxTime(turn, p.blocksSearchUntil(w))
	}
	return turn
}

// blocksSearchUntil keeps a recovering slave from queueing at every master at once. The master of w
// may hang instead of being busy, so the wait is bounded. The caller holds p.mu.
func (p *Pool) blocksSearchUntil(w *watch) time.Time {
	isQueued := w.connected.Load() && w.latest.leader == nil
	switch {
	case !p.recovering || !isQueued:
		return time.Time{}
	case w.addr != p.leader:
		return w.opened.Add(dial.Timeout)
	case p.hasAnswerBesides(w): // that master would name a successor
		return w.opened.Add(longWait)
	}
	return time.Time{}
}

func maxTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// endRecovery puts off the standbys of a slave that had lost every master. The caller holds p.mu.
func (p *Pool) endRecovery() {
	if p.recovering {
		wait := max(minStandbyWait, p.spread)
		p.standbyTurn = time.Now().Add(wait + rand.N(wait))
	}
	p.recovering = false
}

// DefersStandbys reports whether dials to followers must still wait, after the loss of every master.
func (p *Pool) DefersStandbys() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.hasUplink() && time.Now().Before(p.standbyTurn)
}

// hasAnswerBesides reports whether a master has answered any watch but w. The caller holds p.mu.
func (p *Pool) hasAnswerBesides(w *watch) bool {
	for _, other := range p.watches {
		if other != w && other.latest.leader != nil {
			return true
		}
	}
	return false
}

// hasUplink reports whether the slave has a connection to its leader. The caller holds p.mu.
func (p *Pool) hasUplink() bool {
	leader := p.watches[p.leader]
	return leader != nil && leader.uplink != nil
}
