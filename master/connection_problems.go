package master

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

// A connection is unstable once it has broken unstableDrops times, each within dropMemory of the
// last. That is longer than any timeout after which a peer reconnects.
const (
	unstableDrops = 5
	dropMemory    = 90 * time.Second
)

// A dropWatch finds peers that lose their connection again and again. They are back too soon to be
// listed as disconnected, but may get no work done.
type dropWatch struct {
	mu     sync.Mutex
	peers  map[droppedPeer]dropSeries
	pruned time.Time
}

type droppedPeer struct{ kind, id string }

type dropSeries struct {
	first, last time.Time
	count       int
	cause       error // of the last
}

// record counts the end of a slave's or a framework's connection, unless the peer has announced it,
// or this master has closed it in order, as at the end of its epoch.
func (w *dropWatch) record(now time.Time, c *conn, cause error) {
	if c.left || errors.Is(cause, net.ErrClosed) {
		return
	}
	if id := c.slave.Load(); id != nil {
		w.count(now, droppedPeer{"slave", string(*id)}, cause)
	} else if id := c.peer.id.Load(); id != nil {
		w.count(now, droppedPeer{"framework", string(*id)}, cause)
	}
}

// count adds to a peer's series, and returns its length.
func (w *dropWatch) count(now time.Time, p droppedPeer, cause error) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.peers == nil {
		w.peers = map[droppedPeer]dropSeries{}
	}
	if now.Sub(w.pruned) >= dropMemory {
		w.pruned = now
		maps.DeleteFunc(w.peers, func(_ droppedPeer, s dropSeries) bool { return s.over(now) })
	}
	s := w.peers[p]
	if s.over(now) {
		s = dropSeries{first: now}
	}
	s.count++
	s.last, s.cause = now, cause
	w.peers[p] = s
	return s.count
}

func (s dropSeries) over(now time.Time) bool { return now.Sub(s.last) >= dropMemory }

// current returns a copy of the series that are not over.
func (w *dropWatch) current(now time.Time) map[droppedPeer]dropSeries {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := maps.Clone(w.peers)
	maps.DeleteFunc(all, func(_ droppedPeer, s dropSeries) bool { return s.over(now) })
	return all
}

func (w *dropWatch) problems(now time.Time) (list []mastercore.Problem) {
	for p, s := range w.current(now) {
		if s.count < unstableDrops {
			continue
		}
		cause := fmt.Sprintf("%.200q", s.cause) // a peer can choose the text
		if errors.Is(s.cause, io.EOF) {
			cause = "it closed the connection"
		}
		list = append(list, mastercore.Problem{Problem: offer.Problem{Code: "connection-unstable", Kind: p.kind, Subject: p.id, Since: s.first,
			Message: fmt.Sprintf("has lost its connection to the leader %d times; the latest: %s", s.count, cause),
			Advice:  "Read its log. Check whether it keeps restarting, and its link to the leader."}})
	}
	slices.SortFunc(list, func(a, b mastercore.Problem) int { return cmp.Compare(a.Subject, b.Subject) })
	return list
}
