package master

import (
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/core/mastercore"
)

// An eventLog keeps the last decisions that this master made as leader. The zero value is empty.
type eventLog struct {
	mu    sync.Mutex
	ring  []masterhttp.Event
	added uint64
}

const (
	maxEvents    = 1000
	maxEventText = 1024
)

func (l *eventLog) add(n mastercore.Note) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := masterhttp.Event{Seq: l.added + 1, Time: time.Now().UTC(), Event: n.Event, Slave: n.Slave, Framework: n.Framework, Task: n.Task,
		Reason: n.Reason.String(), Text: n.Text[:min(len(n.Text), maxEventText)]}
	if len(l.ring) < maxEvents {
		l.ring = append(l.ring, e)
	} else {
		l.ring[l.added%maxEvents] = e
	}
	l.added++
}

// list returns a copy of the events, oldest first.
func (l *eventLog) list() []masterhttp.Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	oldest := l.added % maxEvents
	return slices.Concat(l.ring[oldest:], l.ring[:oldest])
}
