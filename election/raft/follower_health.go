package raft

import (
	"slices"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/offer"
)

// unresponsiveAfter is how long a member may leave the leader's calls unanswered before it counts as
// unreachable. That is many heartbeats, and 2 s by default.
func (c Config) unresponsiveAfter() time.Duration {
	return max(c.HeartbeatTimeout*4/3, min(4*c.HeartbeatTimeout, 2*time.Second))
}

// A followerHealth records since when each follower has owed this leader a response. It holds only
// the latest term, and its zero value is ready for use.
type followerHealth struct {
	mu    sync.Mutex
	term  uint64
	since map[hraft.ServerID]time.Time

	// These have their own locks.
	lag       followerLag
	delay     followerDelay
	snapshots snapshotSends
}

func (u *followerHealth) recordRequest(id hraft.ServerID, term uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if term > u.term {
		u.term, u.since = term, map[hraft.ServerID]time.Time{}
	}
	if _, waiting := u.since[id]; !waiting && term == u.term && u.since != nil {
		u.since[id] = time.Now()
	}
}

func (u *followerHealth) recordResponse(id hraft.ServerID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.since, id)
}

// silentLongerThan reports whether a follower has owed an answer in this term for longer than d.
func (u *followerHealth) silentLongerThan(d time.Duration, id hraft.ServerID, term uint64) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	since, waiting := u.since[id]
	return waiting && term == u.term && time.Since(since) > d
}

// followerProblems lists the followers that answer this leader, but do not keep up.
func (e *Elector) followerProblems() []offer.Problem {
	r, err := e.library()
	if err != nil || r.State() != hraft.Leader {
		return nil
	}
	term, servers := r.CurrentTerm(), latestServers(r)
	answering := slices.DeleteFunc(slices.Clone(servers), func(s hraft.Server) bool {
		return string(s.ID) == e.nodeID || e.health.silentLongerThan(e.cfg.unresponsiveAfter(), s.ID, term)
	})
	return slices.Concat(e.health.lag.problems(answering, term, r.LastIndex()),
		e.health.delay.problems(answering, term, countVoters(servers)), e.health.snapshots.problems(answering))
}
