package raft

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/internal/storage/integrity"
)

const guardFile = "guard"

// A position is a term and a log index. It has two uses.
//
// As a node's progress, it is the node's current term and an entry that the node holds. The
// rollback guard records only committed entries, so neither field decreases on a sound disk: terms
// only rise, and only a snapshot that covers a committed entry replaces it.
//
// As the end of a log, it is the term and the index of the last entry.
type position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

func (m position) String() string { return fmt.Sprintf("term %d, entry %d", m.Term, m.Index) }

// isBehind reports whether either field of the progress m is lower than that of o.
func (m position) isBehind(o position) bool { return m.Term < o.Term || m.Index < o.Index }

func (m position) max(o position) position {
	return position{max(m.Term, o.Term), max(m.Index, o.Index)}
}

// A peerRecord is the highest progress that another node is known to have made.
type peerRecord struct {
	position
	// Run identifies one start of the node. When a new one appears, the node's progress at that
	// start must not be behind the recorded one.
	Run string `json:"run"`
}

// A rollbackGuard detects a data directory that was restored from an old copy. Such a node may have
// forgotten votes and acknowledged entries, which breaks Raft's safety. The guard records the
// progress of this node and of its peers in a file apart from the log. It is safe for concurrent
// use.
type rollbackGuard struct {
	path string

	mu        sync.Mutex
	dirty     bool // the file is out of date
	self      position
	peers     map[string]peerRecord
	levels    map[string]uint32 // each peer's Env.Level; not stored
	responses map[string]uint64 // by peer that has answered since resetResponses: its highest committed entry
	// recovering is true if the last start had Config.Recover. A node that always starts with it
	// has not lost entries each time.
	recovering bool
	identity   string // Env.Identity, which the state machine cannot tell before there is a leader
}

type guardJSON struct {
	Self     position              `json:"self"`
	Peers    map[string]peerRecord `json:"peers"`
	Accepted bool                  `json:"accepted,omitempty"`
	Identity string                `json:"identity,omitempty"`
}

func openGuard(dir string) (*rollbackGuard, error) {
	g := &rollbackGuard{path: filepath.Join(dir, guardFile), peers: map[string]peerRecord{}, levels: map[string]uint32{}}
	var j guardJSON
	sealed, err := integrity.ReadJSON(g.path, &j)
	if errors.Is(err, fs.ErrNotExist) {
		return g, nil
	}
	if err != nil {
		return nil, fmt.Errorf("raft: %w", err)
	}
	g.dirty = !sealed
	g.self, g.recovering, g.identity = j.Self, j.Accepted, j.Identity
	for id, m := range j.Peers {
		g.peers[id] = m
	}
	return g, nil
}

// checkOwn compares the progress found in the log with the recorded one, and returns ErrRolledBack
// if it is behind. With accept it returns no error, and reports whether entries may be lost. They
// may be even if the progress matches, because the guard's file can come from the same copy as the
// log.
func (g *rollbackGuard) checkOwn(found position, accept bool) (lost bool, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	behind := found.isBehind(g.self)
	if behind && !accept {
		return false, fmt.Errorf("%w: its log ends at %v, this node was at %v", ErrRolledBack, found, g.self)
	}
	lost = accept && (behind || !g.recovering) && found != position{}
	if accept {
		g.self = found
	}
	g.dirty = g.dirty || accept || g.recovering
	g.recovering = accept
	return lost, nil
}

// recordOwn raises this node's recorded progress.
func (g *rollbackGuard) recordOwn(m position) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if up := g.self.max(m); up != g.self {
		g.self, g.dirty = up, true
	}
}

// checkPeer returns ErrRolledBack if a peer began a new run behind its recorded progress, unless
// accept is set. Otherwise it records the run.
func (g *rollbackGuard) checkPeer(id, run string, atStart position, accept bool) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	m, known := g.peers[id]
	if known && m.Run == run {
		return nil
	}
	if known && atStart.isBehind(m.position) && !accept {
		return fmt.Errorf("%w: node %s started at %v, it was seen at %v", ErrRolledBack, id, atStart, m.position)
	}

	// A new leader may replace the end of its log by fewer entries.
	committed := max(m.Index, g.self.Index)
	atStart.Index = min(atStart.Index, committed)
	g.peers[id], g.dirty = peerRecord{position: atStart, Run: run}, true
	return nil
}

// recordLevel records a peer's Env.Level.
func (g *rollbackGuard) recordLevel(id string, level uint32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.levels[id] = level
}

// peerLevels returns a copy of the levels that recordLevel has recorded.
func (g *rollbackGuard) peerLevels() map[string]uint32 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return maps.Clone(g.levels)
}

// recordIdentity records the cluster's identity unless it is empty, and returns the recorded one.
func (g *rollbackGuard) recordIdentity(identity string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if identity != "" && identity != g.identity {
		g.identity, g.dirty = identity, true
	}
	return g.identity
}

// recordPeer records the progress that a peer has confirmed in a response.
func (g *rollbackGuard) recordPeer(id string, progress position) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.responses != nil {
		g.responses[id] = max(g.responses[id], progress.Index)
	}
	m, known := g.peers[id]
	if up := m.position.max(progress); known && up != m.position {
		m.position = up
		g.peers[id], g.dirty = m, true
	}
}

// forgetRemoved forgets the peers that the configuration committed at index leaves out, because a
// node that is added again under its old ID may have an empty directory. Records of later entries
// stay: the library applies old configurations again after a restart.
func (g *rollbackGuard) forgetRemoved(index uint64, isMember func(id string) bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, m := range g.peers {
		if m.Index < index && !isMember(id) {
			delete(g.peers, id)
			g.dirty = true
		}
	}
}

// resetResponses starts a new record of the peers that answer. An earlier response may have come
// from a master that has since stopped or lost its directory.
func (g *rollbackGuard) resetResponses() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.responses = map[string]uint64{}
}

// lastResponse reports whether a peer has answered since resetResponses, and the highest committed
// entry that it is known to hold.
func (g *rollbackGuard) lastResponse(id string) (holds uint64, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	holds, ok = g.responses[id]
	return holds, ok
}

// save drops the peers for which keep returns false, and writes the file if it is out of date.
func (g *rollbackGuard) save(keep func(id string) bool) error {
	g.mu.Lock()
	maps.DeleteFunc(g.levels, func(id string, _ uint32) bool { return !keep(id) })
	for id := range g.peers {
		if !keep(id) {
			delete(g.peers, id)
			g.dirty = true
		}
	}
	if !g.dirty {
		g.mu.Unlock()
		return nil
	}
	g.dirty = false
	b, err := integrity.MarshalJSON(guardJSON{Self: g.self, Peers: g.peers, Accepted: g.recovering, Identity: g.identity})
	g.mu.Unlock()
	if err != nil {
		return fmt.Errorf("raft: write guard: %w", err)
	}
	return datadir.WriteFile(g.path, b)
}

// saveGuardLoop saves the rollback guard soon after each new term, and every guardInterval. The
// guard gets its term from the store and not from the library, whose term is not durable after a
// disk failure.
func (e *Elector) saveGuardLoop(n *node) {
	tick := time.NewTicker(guardInterval)
	defer tick.Stop()
	for {
		select {
		case <-n.termStored:
		case <-tick.C:
			e.guard.recordOwn(position{Index: e.raft.AppliedIndex()})
		case <-n.stop:
			return
		}
		if err := e.saveGuard(); err != nil {
			e.log.Warn("failed to save the raft rollback guard", "err", err)
		}
	}
}

// clusterIdentity returns the cluster's identity, or "" if it is not known yet.
func (e *Elector) clusterIdentity() string {
	if e.env.Identity == nil {
		return ""
	}
	return e.guard.recordIdentity(e.env.Identity())
}

// saveGuard saves the rollback guard, without the peers that are no longer members.
func (e *Elector) saveGuard() error {
	_ = e.clusterIdentity() // records it in the guard
	members := memberAddresses(e.raft)
	return e.guard.save(func(id string) bool {
		_, ok := members[id]
		return ok || len(members) == 0
	})
}
