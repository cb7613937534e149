package console

import (
	"context"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
)

const (
	// viewWait is how long a fresh view is waited for. A busy master's last one is shown instead.
	viewWait = 50 * time.Millisecond
	// A snapshot is shared for reuseFactor times as long as it took to make, up to maxSnapshotAge.
	reuseFactor    = 200
	maxSnapshotAge = 3 * time.Second
)

// A snapshot is a view with the sums that most pages need. It is not filtered and never changes.
type snapshot struct {
	view       *mastercore.View
	figures    mastercore.Figures
	usage      mastercore.Usage
	queue      []mastercore.QueuedDemand
	problems   []mastercore.Problem
	catchingUp bool // see host.Source.CatchingUp
	expires    time.Time
}

type snapshots struct {
	mu     sync.Mutex
	latest *snapshot
}

// snapshot returns a recent snapshot, or nil if this master does not lead.
func (s *Server) snapshot(ctx context.Context) *snapshot {
	s.snapshots.mu.Lock()
	defer s.snapshots.mu.Unlock()
	if last := s.snapshots.latest; last != nil && time.Now().Before(last.expires) {
		return last
	}
	s.snapshots.latest = nil
	ctx, cancel := context.WithTimeout(ctx, viewWait)
	defer cancel()
	v := s.src.View(ctx)
	if v == nil {
		return nil
	}
	began := time.Now()
	catchingUp := s.src.CatchingUp(v.Summary()) // first, so that the problems have what has ended it
	snap := &snapshot{view: v, figures: v.Figures(), usage: v.Usage(), queue: v.Queue(), problems: s.src.Problems(v), catchingUp: catchingUp}
	snap.expires = began.Add(min(time.Since(began)*reuseFactor, maxSnapshotAge))
	s.snapshots.latest = snap
	return snap
}

// expireSnapshot makes the next page show the effect of an action.
func (s *Server) expireSnapshot() {
	s.snapshots.mu.Lock()
	defer s.snapshots.mu.Unlock()
	s.snapshots.latest = nil
}
