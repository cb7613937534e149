package transport

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// An Uplink is a watch on the leader that carries a slave's messages too. The pool goes on asking
// questions on it, but never closes it.
type Uplink struct {
	// Conn is for sending and flushing. Read with the Uplink's Receive.
	Conn *Conn

	watch *watch
	reign uint64
	first chan []message.Envelope // the last read of the watch's goroutine; nil once it is taken
}

func notLeader(addr string) error {
	return offer.Refuse(offer.ReasonNotLeader, "slave: "+addr+" does not lead")
}

// Promote makes an Uplink of the watch at an address, once its master says that it leads. It dials
// only if there is no watch. Close the Uplink before the next call.
func (p *Pool) Promote(ctx context.Context, addr string) (*Uplink, error) {
	if wait := p.aimAt(addr); wait > 0 && !retry.Sleep(ctx, wait) {
		return nil, ctx.Err()
	}
	w, err := p.acquire(ctx, addr, freshFor+p.Spread()/2)
	if err != nil {
		return nil, err
	}
	defer w.release()

	// Followers name a new leader before it is ready. Until then it names none.
	notReady := time.After(lostFor)
	for {
		uplink, status := w.promote()
		switch {
		case status.err != nil:
			return nil, status.err
		case uplink != nil:
			if p.detector != nil && !w.mayDetour {
				p.detector.recordRoute(addr, addr)
			}
			return uplink, nil
		}

		select {
		case <-status.changed:
		case <-notReady:
			return nil, notLeader(addr)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// aimAt notes the leader's address, and returns how long a dial of it must wait.
func (p *Pool) aimAt(addr string) time.Duration {
	leaf := p.leaf()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leader = addr
	if w := p.watches[addr]; w != nil {
		w.endIfRenewed(leaf)
		if !w.connected.Load() && !w.mayDetour && p.mayDetour(addr) { // behind NAT, this dial hangs
			w.end(net.ErrClosed)
		}
	}
	if p.watches[addr] != nil {
		return 0
	}
	return max(time.Until(p.turnFor(addr)), time.Until(p.failures[addr].retry))
}

// promote returns nil unless the master leads.
func (w *watch) promote() (*Uplink, watchStatus) {
	w.pool.mu.Lock()
	defer w.pool.mu.Unlock()
	switch {
	case w.latest.err != nil:
	case w.latest.reign > 0:
		w.disown()
		w.uplink = &Uplink{Conn: w.conn, watch: w, reign: w.latest.reign, first: make(chan []message.Envelope, 1)}
		w.pool.followed = w.addr
		w.pool.endRecovery()
		for _, standby := range w.pool.watches {
			standby.refused = false
		}
	case w.latest.leader.Known && !w.refused: // a successor may still name the old leader
		w.refused = true
		return nil, watchStatus{err: notLeader(w.addr)}
	case w.latest.leader.Known: // the next dial may reach another master, as through a load balancer
		w.end(notLeader(w.addr))
	}
	return w.uplink, w.latest
}

// Receive returns the leader's next messages, without its answers to the pool. It may use buffer,
// which must be empty. A redirect is a refusal with ReasonNotLeader.
func (u *Uplink) Receive(buffer []message.Envelope) (envs []message.Envelope, err error) {
	isAnswer := func(e message.Envelope) bool { return e.Message.Kind() == message.KindLeader }
	isRedirect := func(e message.Envelope) bool { return isAnswer(e) && e.Reign != u.reign }
	for len(envs) == 0 {
		if u.first != nil {
			envs = <-u.first // none after an error, which the next read repeats
			u.first = nil
		} else {
			if envs, err = u.Conn.Receive(buffer); err != nil {
				return nil, err
			}
			u.watch.observe(envs)
		}

		if slices.ContainsFunc(envs, isRedirect) {
			return nil, notLeader(u.watch.addr)
		}
		envs = slices.DeleteFunc(envs, isAnswer)
		buffer = envs
	}
	return envs, nil
}

// Close closes the connection without a flush. Call it once.
func (u *Uplink) Close() {
	_ = u.Conn.Close()
	u.watch.fail(net.ErrClosed)

	p := u.watch.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leader = ""
}
