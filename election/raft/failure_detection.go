package raft

import (
	"slices"
	"time"

	hraft "github.com/hashicorp/raft"
)

// detectLeaderLoss makes a follower stand for election as soon as HeartbeatTimeout and its stagger
// have passed without contact. The library alone checks at random moments, up to two more timeouts
// later. A follower that still knows a leader refuses pre-votes, so an election would wait for the
// slowest check. The library still decides whether the leader is lost.
func (e *Elector) detectLeaderLoss(n *node) {
	heartbeat := e.cfg.HeartbeatTimeout
	timer := time.NewTimer(heartbeat)
	defer timer.Stop()
	var checked time.Time // the last contact for which a check was triggered
	for {
		select {
		case <-n.stop:
			return
		case <-timer.C:
		}
		e.adaptElectionTimeout(n)
		wait := heartbeat / 2
		if r := e.raft; r.State() == hraft.Follower {
			contact := r.LastContact()
			due := time.Until(contact.Add(heartbeat + e.electionStagger()))
			switch {
			case contact.IsZero(), contact.Equal(checked):
				// It never had a leader, or has checked already. The library's own timers take over.
			case due > 0:
				wait = due
			default:
				checked = contact
				e.triggerTimeoutCheck()
			}
		}
		timer.Reset(wait)
	}
}

// electionStagger returns this follower's delay, by the order of the IDs. Two followers that stand
// at the same moment would each vote for itself. Their last contacts are up to a fifth of the
// timeout apart, so the step is a quarter.
func (e *Elector) electionStagger() time.Duration {
	_, leader := e.raft.LeaderWithID()
	var ids []string
	for _, s := range e.servers() {
		if s.Suffrage == hraft.Voter && s.ID != leader {
			ids = append(ids, string(s.ID))
		}
	}
	slices.Sort(ids)
	return time.Duration(max(0, slices.Index(ids, e.nodeID))) * e.cfg.HeartbeatTimeout / 4
}

// triggerTimeoutCheck makes the library compare its last contact with the timeout now. The library
// does that whenever the timeout is lowered.
func (e *Elector) triggerTimeoutCheck() {
	for _, d := range []time.Duration{e.cfg.HeartbeatTimeout + time.Nanosecond, e.cfg.HeartbeatTimeout} {
		e.reloadConfig(e.raft, func(c *hraft.ReloadableConfig) { c.HeartbeatTimeout = d })
	}
}

// reloadConfig changes settings of the running library without losing a concurrent change.
func (e *Elector) reloadConfig(r *hraft.Raft, change func(*hraft.ReloadableConfig)) {
	e.reloading.Lock()
	defer e.reloading.Unlock()
	c := r.ReloadableConfig()
	change(&c)
	if err := r.ReloadConfig(c); err != nil {
		e.log.Warn("failed to reload the raft configuration", "err", err)
	}
}

// electionWrites is the election timeout in writes of the term. An election takes up to six such
// writes in a row: the term and the two keys of the vote, on the candidate and then on a voter.
const electionWrites = 8

// maxTermLatency caps the latency that the election timeout follows, or one long stall would
// postpone the next election by minutes.
const maxTermLatency = 2 * time.Second

// electionTimeout returns the election timeout for a disk that stores a term in termLatency. With a
// timeout shorter than an election, every candidate would give up before its votes arrive.
func (e *Elector) electionTimeout(termLatency time.Duration) time.Duration {
	forDisk := electionWrites * min(termLatency, maxTermLatency)
	// The library demands at least the heartbeat timeout, which triggerTimeoutCheck raises by a
	// nanosecond.
	return max(e.cfg.ElectionTimeout, forDisk) + time.Nanosecond
}

// adaptElectionTimeout fits the timeout of the next election to the last write of the term.
func (e *Elector) adaptElectionTimeout(n *node) {
	timeout := e.electionTimeout(time.Duration(n.disk.termLatency.Load()))
	if timeout != e.raft.ReloadableConfig().ElectionTimeout {
		e.reloadConfig(e.raft, func(c *hraft.ReloadableConfig) { c.ElectionTimeout = timeout })
	}
}
