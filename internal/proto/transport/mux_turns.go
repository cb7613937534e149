package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"sync"
	"time"
)

// TLS handshakes take turns. If thousands shared the processor, all would time out half done, and
// their clients would come again. So a few run, and the others wait or are refused before they have
// cost any cryptography.

const (
	maxTurns = 32
	// turnLinger is how long a turn waits for the client's reply, so that far or stalled clients hold
	// nobody up.
	turnLinger = 25 * time.Millisecond
)

var errBusy = errors.New("too many TLS handshakes are waiting")

// A turnTaker is the connection below a Mux's TLS layer. Only the handshake and reads change its fields.
type turnTaker struct {
	*newcomer
	mux      *Mux
	endTurn  func() // nil without a turn; may be called twice
	received int    // bytes, counted only until they exceed maxPatientHello
}

type turnTakerKey struct{}

// takeTurns makes the handshakes of cfg call awaitTurn.
func takeTurns(cfg *tls.Config) {
	given := cfg.GetConfigForClient
	cfg.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if err := awaitTurn(hello); err != nil || given == nil {
			return nil, err
		}
		return given(hello)
	}
}

// awaitTurn delays a handshake of a Mux. Raft does not wait: the others need a leader.
func awaitTurn(hello *tls.ClientHelloInfo) error {
	c, ok := hello.Context().Value(turnTakerKey{}).(*turnTaker)
	if !ok {
		return nil
	}
	if !slices.Contains(hello.SupportedProtos, alpns[Raft]) {
		endTurn, err := c.queue(slices.Contains(hello.SupportedProtos, alpnPatient))
		if err != nil {
			return err
		}
		c.endTurn = sync.OnceFunc(endTurn)
	}
	c.computing.Store(true)
	return nil
}

// queue waits for a turn in the queue that the hello belongs to.
func (c *turnTaker) queue(patient bool) (endTurn func(), err error) {
	m := c.mux
	if patient && c.received <= maxPatientHello {
		if m.patient.Add(1) <= m.patientLimit {
			defer m.patient.Add(-1)
			return m.queuePatiently(c.newcomer)
		}
		m.patient.Add(-1)
	}
	return func() { <-m.turns }, m.queueForTurn(c.cut)
}

// queueForTurn takes a turn while the client still has time to use it.
func (m *Mux) queueForTurn(cut <-chan struct{}) error {
	ahead := int(m.queued.Add(1)) - 1
	defer m.queued.Add(-1)

	// A full Mux stops accepting, and clients would grow old in the kernel's backlog.
	missed := m.missedTurn.Load()
	overloaded := missed != nil && time.Since(*missed) < m.cfg.PeekTimeout
	if overloaded && ahead > m.cfg.MaxPending/4 {
		return errBusy
	}

	select {
	case m.turns <- struct{}{}:
		return nil
	case <-cut:
	case <-m.done:
	case <-time.After(m.cfg.PeekTimeout / 2):
	}
	m.missedTurn.Store(new(time.Now()))
	return errBusy
}

// handshake runs the handshake of t, which lies above c.
func (c *turnTaker) handshake(t *tls.Conn) error {
	err := t.HandshakeContext(context.WithValue(context.Background(), turnTakerKey{}, c))
	if c.endTurn != nil {
		c.endTurn()
		c.endTurn = nil
	}
	return err
}

func (c *turnTaker) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.received <= maxPatientHello {
		c.received += n
	}
	return n, err
}

// Write restarts the client's time at the answer to its hello: the delay until then was the server's.
func (c *turnTaker) Write(b []byte) (int, error) {
	if c.computing.Load() {
		c.mux.restartClock(c.newcomer)
		c.computing.Store(false)
		if c.endTurn != nil {
			time.AfterFunc(turnLinger, c.endTurn)
		}
	}
	return c.Conn.Write(b)
}

func (m *Mux) restartClock(n *newcomer) {
	m.mu.Lock()
	n.since = time.Now()
	m.pending.MoveToBack(n.place)
	m.mu.Unlock()
	_ = n.SetDeadline(m.deadline(n)) // or the write fails too
}
