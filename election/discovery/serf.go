package discovery

import (
	"bytes"
	"hash/fnv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// Serf's own messages travel as user messages of memberlist: a type byte and a msgpack map.
const (
	serfLeave    = 0
	serfJoin     = 1
	serfPushPull = 2
	serfEvent    = 3
	serfQuery    = 4
	serfResponse = 5
	serfRelay    = 9

	// The range of Serf's protocol versions. memberlist refuses a member outside it.
	serfProtocolMin = 2
	serfProtocol    = 5

	maxRelayed = 1024 // messages waiting to be passed on, of each kind
	maxSeen    = 8192 // messages remembered, so that each is passed on once
)

var serfIntent = []rule{{"LTime", true, between(0, 1<<62)}, {"Node", true, name}}

// A serfPeer implements the part of Serf's protocol that concerns membership. Serf tells
// a member that left from one that failed by an intent that the member broadcasts, ordered by a
// Lamport clock. Events and queries are passed on; only the query of serf reachability is answered.
type serfPeer struct {
	name   string
	table  *table
	queue  *memberlist.TransmitLimitedQueue
	relays chan relay

	mu      sync.Mutex
	clock   uint64
	joined  uint64 // the time of this member's last join intent
	leaving bool
	seen    [2]map[uint64]bool // the current and the previous half
}

func newSerfPeer(name string, t *table) *serfPeer {
	return &serfPeer{
		name: name, table: t, relays: make(chan relay, maxRelayed), seen: [2]map[uint64]bool{{}, {}},
		queue: &memberlist.TransmitLimitedQueue{NumNodes: t.size, RetransmitMult: memberlist.DefaultLANConfig().RetransmitMult},
	}
}

// NotifyMsg implements memberlist.Delegate, as do the next two methods.
func (s *serfPeer) NotifyMsg(msg []byte) {
	if len(msg) > 0 && msg[0] == serfRelay {
		s.queueRelay(msg)
		return
	}
	if len(msg) == 0 || msg[0] > serfQuery || msg[0] == serfPushPull || !s.isNew(msg) {
		return
	}
	if msg[0] == serfLeave || msg[0] == serfJoin {
		fields, err := (&cursor{buf: msg, pos: 1, max: len(msg)}).object(serfIntent)
		if err != nil {
			return
		}
		at, member := uint64(fields["LTime"].num), string(fields["Node"].raw)
		refute := s.witness(at) && member == s.name && msg[0] == serfLeave
		if refute { // it concerns an earlier run under this name
			s.announce(serfJoin)
			return
		}
		s.table.intent(time.Now(), member, at, msg[0] == serfLeave)
	}
	if msg[0] == serfQuery {
		s.acknowledgePing(msg)
	}
	s.broadcast(bytes.Clone(msg))
}

func (s *serfPeer) GetBroadcasts(overhead, limit int) [][]byte {
	return s.queue.GetBroadcasts(overhead, limit)
}

func (s *serfPeer) MergeRemoteState(state []byte, join bool) {
	if at, ok := serfClock(state); ok {
		s.witness(at)
	}
	if join {
		s.announce(serfJoin)
	}
}

// LocalState implements memberlist.Delegate. It hands the clock on to members that join through this one.
func (s *serfPeer) LocalState(bool) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return appendUint(appendString([]byte{serfPushPull, fixMap | 1}, "LTime"), s.clock)
}

// witness advances the clock, and reports whether at is after this member's last join intent.
func (s *serfPeer) witness(at uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clock = max(s.clock, at)
	return at >= s.joined
}

func (s *serfPeer) isNew(msg []byte) bool {
	h := fnv.New64a()
	h.Write(msg)
	sum := h.Sum64()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen[0][sum] || s.seen[1][sum] {
		return false
	}
	if len(s.seen[0]) >= maxSeen/2 {
		s.seen = [2]map[uint64]bool{{}, s.seen[0]}
	}
	s.seen[0][sum] = true
	return true
}

// announce broadcasts this member's intent. The result is closed when it has been sent often enough.
// Once the member is leaving, it announces no join any more.
func (s *serfPeer) announce(kind byte) <-chan struct{} {
	s.mu.Lock()
	if s.leaving {
		s.mu.Unlock()
		return nil
	}
	s.clock++
	s.joined, s.leaving = s.clock, kind == serfLeave
	msg := appendUint(appendString([]byte{kind, fixMap | 2}, "LTime"), s.clock)
	s.mu.Unlock()
	msg = appendString(appendString(msg, "Node"), s.name)
	s.isNew(msg)
	return s.broadcast(msg)
}

func (s *serfPeer) broadcast(msg []byte) <-chan struct{} {
	b := &serfBroadcast{msg: msg, sent: make(chan struct{})}
	s.queue.QueueBroadcast(b)
	s.queue.Prune(maxRelayed)
	return b.sent
}

// A serfBroadcast implements memberlist.UniqueBroadcast.
type serfBroadcast struct {
	msg  []byte
	sent chan struct{}
}

func (b *serfBroadcast) Invalidates(memberlist.Broadcast) bool { return false }
func (b *serfBroadcast) Message() []byte                       { return b.msg }
func (b *serfBroadcast) Finished()                             { close(b.sent) }
func (b *serfBroadcast) UniqueBroadcast()                      {}
