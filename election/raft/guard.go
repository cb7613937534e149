package raft

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"sync"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/integrity"
)

const guardFile = "guard"

// A mark is how far a node's disk is known to have come: its term, and an entry that it holds and that is committed. Neither ever
// goes down on a sound disk: terms only rise, and committed entries are never removed but by a snapshot that covers them.
type mark struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

func (m mark) String() string { return fmt.Sprintf("term %d, entry %d", m.Term, m.Index) }

func (m mark) behind(o mark) bool { return m.Term < o.Term || m.Index < o.Index }

func (m mark) max(o mark) mark { return mark{max(m.Term, o.Term), max(m.Index, o.Index)} }

// A memory is what is known of another node: the highest mark of its present run and of those before.
type memory struct {
	mark
	// Run is drawn at random at each start of the node. A mark is compared when a new one shows up: the node's opening mark must
	// not be behind what its earlier runs had.
	Run string `json:"run"`
}

// A guard remembers marks outside of the log's file, this node's and the others', so that a file restored from a copy stands out.
type guard struct {
	path string

	mu    sync.Mutex
	dirty bool
	self  mark
	peers map[string]memory
	level map[string]uint32 // what other nodes have said that they can read
	roll  map[string]uint64 // who has answered since call, and the highest committed entry that each is known to hold
	// accepted: this node's last start was told to accept a folder that was rolled back. One that is always told so has lost nothing each time.
	accepted bool
	identity string // see Env.Identity: after a start the state says nothing before there is a leader
}

type guardJSON struct {
	Self     mark              `json:"self"`
	Peers    map[string]memory `json:"peers"`
	Accepted bool              `json:"accepted,omitempty"`
	Identity string            `json:"identity,omitempty"`
}

func openGuard(dir string) (*guard, error) {
	g := &guard{path: filepath.Join(dir, guardFile), peers: map[string]memory{}, level: map[string]uint32{}}
	var j guardJSON
	sealed, err := integrity.ReadJSON(g.path, &j)
	if errors.Is(err, fs.ErrNotExist) {
		return g, nil
	}
	if err != nil {
		return nil, fmt.Errorf("raft: %w", err)
	}
	g.dirty = !sealed
	g.self, g.accepted, g.identity = j.Self, j.Accepted, j.Identity
	for id, m := range j.Peers {
		g.peers[id] = m
	}
	return g, nil
}

// check compares what the log's file holds with what this node once had, and tells whether entries may be lost. Accept says that they may: the guard
// itself can be of the same copy as the log, and know of nothing.
func (g *guard) check(found mark, accept bool) (lost bool, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	behind := found.behind(g.self)
	if behind && !accept {
		return false, fmt.Errorf("%w: its log ends at %v, this node was at %v", ErrRolledBack, found, g.self)
	}
	lost = accept && (behind || !g.accepted) && found != mark{}
	if accept {
		g.self = found
	}
	g.dirty = g.dirty || accept || g.accepted
	g.accepted = accept
	return lost, nil
}

// reached notes this node's own mark.
func (g *guard) reached(m mark) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if up := g.self.max(m); up != g.self {
		g.self, g.dirty = up, true
	}
}

// met compares the opening mark of another node with what is remembered of it.
func (g *guard) met(id, run string, opening mark, accept bool) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	m, known := g.peers[id]
	if known && m.Run == run {
		return nil
	}
	if known && opening.behind(m.mark) && !accept {
		return fmt.Errorf("%w: node %s started at %v, it was seen at %v", ErrRolledBack, id, opening, m.mark)
	}
	g.peers[id], g.dirty = memory{mark: opening, Run: run}, true
	return nil
}

// reads notes what another node says that it can read, see Env.Level.
func (g *guard) reads(id string, level uint32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.level[id] = level
}

// levels returns what reads has noted of each node.
func (g *guard) levels() map[string]uint32 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return maps.Clone(g.level)
}

// belongs notes which cluster the state says that this node is of, unless it says nothing, and tells what is known of that.
func (g *guard) belongs(identity string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if identity != "" && identity != g.identity {
		g.identity, g.dirty = identity, true
	}
	return g.identity
}

// saw notes what another node has confirmed to hold.
func (g *guard) saw(id string, has mark) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.roll != nil {
		g.roll[id] = max(g.roll[id], has.Index)
	}
	m, known := g.peers[id]
	if up := m.mark.max(has); known && up != m.mark {
		m.mark = up
		g.peers[id], g.dirty = m, true
	}
}

// configured forgets the nodes that a committed configuration has left out: one that is added again under its old id may begin with an
// empty folder. What is remembered of later entries than that stays, when old configurations are applied once more after a start.
func (g *guard) configured(index uint64, in func(id string) bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id, m := range g.peers {
		if m.Index < index && !in(id) {
			delete(g.peers, id)
			g.dirty = true
		}
	}
}

// call begins to note who answers: what was known before may have been of a master that was there then, or of an earlier folder of its.
func (g *guard) call() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.roll = map[string]uint64{}
}

// answer tells whether another node has answered since the last call, and the highest committed entry that it is known to hold.
func (g *guard) answer(id string) (holds uint64, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	holds, ok = g.roll[id]
	return holds, ok
}

// save writes the guard if it has changed, without the nodes that keep refuses.
func (g *guard) save(keep func(id string) bool) error {
	g.mu.Lock()
	maps.DeleteFunc(g.level, func(id string, _ uint32) bool { return !keep(id) })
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
	b, err := integrity.MarshalJSON(guardJSON{Self: g.self, Peers: g.peers, Accepted: g.accepted, Identity: g.identity})
	g.mu.Unlock()
	if err != nil {
		return fmt.Errorf("raft: write guard: %w", err)
	}
	return election.WriteFileDurably(g.path, b)
}
