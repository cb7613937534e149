package console

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/taskend"
	"github.com/meros-project/meros/offer"
)

const (
	// The log keeps the last statusChunks × statusChunk launches and statuses: about 10 MB.
	statusChunk, statusChunks = 512, 128
	maxStatusMessage          = 200
	// maxHistory is how many statuses of one task are shown.
	maxHistory = 30
)

// A statusEntry is a launch, with the state Staging, or a status update.
type statusEntry struct {
	framework offer.FrameworkID
	task      offer.TaskID
	message   string
	at        time.Time
	limit     time.Duration // the MaxCompletion of a launch
	state     offer.State
	launch    bool
	byMaster  bool // at is on the master's clock, and not on the slave's
	health    int8 // 1 healthy, -1 unhealthy, 0 unknown
}

func entryOf(framework offer.FrameworkID, st *offer.Status) statusEntry {
	// The strings are copied because they may share the memory of a large message.
	e := statusEntry{framework: framework, task: offer.TaskID(strings.Clone(string(st.TaskID))), at: st.Time, state: st.State,
		byMaster: st.Source == offer.SourceMaster,
		message:  strings.Clone(st.Message[:min(len(st.Message), maxStatusMessage)])}
	if st.Healthy != nil {
		e.health = -1
		if *st.Healthy {
			e.health = 1
		}
	}
	return e
}

// A statusLog remembers recent statuses, because the master keeps only each task's latest one.
// Entries are never changed, so a reader holds the lock only to copy the list of chunks.
type statusLog struct {
	mu     sync.Mutex
	chunks [][]statusEntry
	conns  map[mastercore.ConnID]offer.FrameworkID
}

// Sent records the launches and statuses among the messages that the leader sends.
func (s *Server) Sent(e mastercore.Send) {
	l := &s.statuses
	switch m := e.Message.(type) {
	case *message.Subscribed:
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.conns == nil {
			l.conns = map[mastercore.ConnID]offer.FrameworkID{}
		}
		l.conns[e.Conn] = m.ID
	case *message.Launch:
		l.mu.Lock()
		defer l.mu.Unlock()
		now := time.Now()
		for i := range m.Tasks {
			t := &m.Tasks[i]
			l.add(statusEntry{framework: m.Framework.ID, task: offer.TaskID(strings.Clone(string(t.ID))), at: now,
				limit: t.MaxCompletion, state: offer.Staging, launch: true})
		}
	case *message.Update:
		if m.Status == nil || taskend.RepeatsState(m.Status) {
			return
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.add(entryOf(l.conns[e.Conn], m.Status))
	}
}

func (l *statusLog) add(e statusEntry) {
	if n := len(l.chunks); n == 0 || len(l.chunks[n-1]) == statusChunk {
		if n == statusChunks {
			l.chunks = slices.Delete(l.chunks, 0, 1)
		}
		l.chunks = append(l.chunks, make([]statusEntry, 0, statusChunk))
	}
	last := &l.chunks[len(l.chunks)-1]
	*last = append(*last, e)
}

// forgetConnections keeps the newest connection of each framework that is connected or is too new
// for v, which is nil if this master does not lead.
func (l *statusLog) forgetConnections(v *mastercore.View) {
	l.mu.Lock()
	defer l.mu.Unlock()
	newest, highest := map[offer.FrameworkID]mastercore.ConnID{}, mastercore.ConnID(0)
	for conn, id := range l.conns {
		newest[id], highest = max(newest[id], conn), max(highest, conn)
	}
	// A recent connection stays in any case: it may have subscribed since v was made.
	const recent = 1024
	maps.DeleteFunc(l.conns, func(conn mastercore.ConnID, id offer.FrameworkID) bool {
		if highest-conn < recent {
			return false
		}
		if v == nil {
			return true
		}
		f, known := v.Framework(id)
		return !known || f.Completed || conn != newest[id] && !f.Capabilities.Has(offer.StandBy)
	})
}

// newestFirst yields the entries from the newest on.
func (l *statusLog) newestFirst(yield func(*statusEntry) bool) {
	l.mu.Lock()
	chunks := slices.Clone(l.chunks)
	l.mu.Unlock()
	for _, chunk := range slices.Backward(chunks) {
		for i := len(chunk) - 1; i >= 0; i-- {
			if !yield(&chunk[i]) {
				return
			}
		}
	}
}

// of returns the history of a task's latest launch, newest first. It has the latest status even if
// the log has forgotten it. Repeats, which a slave sends until they are acknowledged, are left out.
// T is from a view that was made at viewed.
func (l *statusLog) of(t *mastercore.Task, viewed time.Time) []statusEntry {
	var list []statusEntry
	add := func(e *statusEntry) {
		if n := len(list); n > 0 && list[n-1].state == e.state && list[n-1].health == e.health && list[n-1].message == e.message {
			list = list[:n-1]
		}
		list = append(list, *e)
	}
	if !t.Status.Time.IsZero() {
		latest := entryOf(t.Framework, &t.Status)
		add(&latest)
	}
	for e := range l.newestFirst {
		if e.task != t.ID || e.framework != t.Framework {
			continue
		}
		newerThanView := !e.launch && !t.Status.Time.IsZero() && e.at.After(t.Status.Time)
		if e.byMaster { // a slave that returns brings a status from before it was unreachable
			newerThanView = newerThanView && e.at.After(viewed)
		}
		if newerThanView {
			continue
		}
		if add(e); e.launch || len(list) == maxHistory {
			break
		}
	}
	return list
}
