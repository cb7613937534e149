package controllercore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/base/ordered"
)

const (
	// PollTime is how long a request for changes waits for one.
	PollTime      = 2 * time.Second
	pageBytes     = 1 << 20
	maxTombstones = 10_000
)

// A Cursor is a place in one leader's changes. The zero value is before all objects.
type Cursor struct {
	Leader   int64
	Sequence uint64
	// Began is the newest change when the reader started. Earlier deletions do not concern it.
	Began uint64
}

// A changeLog has the last change of each object, and the last deletions.
type changeLog struct {
	leader     int64
	last       uint64
	names      ordered.Map[uint64, string]
	tombstones []uint64 // ascending
	forgotten  uint64   // the newest deletion that is no longer in names
	polls      []*poll
	polled     uint64 // last, when polls were looked at
}

type poll struct {
	Asked
	timeout *timer
}

// publish shows a change of an object to watchers and to the list of problems.
func (c *Core) publish(o *object) {
	l := &c.changes
	l.names.Delete(o.sequence)
	l.last++
	o.sequence = l.last
	l.names.Set(l.last, o.name)
	if o.Generation == 0 {
		l.tombstones = append(l.tombstones, l.last)
	}
	if len(l.tombstones) > maxTombstones {
		l.forgotten, l.tombstones = l.tombstones[0], l.tombstones[1:]
		l.names.Delete(l.forgotten)
	}
	c.reviewLater(o)
}

func (c *Core) poll(ask Asked) {
	p := &poll{Asked: ask}
	if c.answerPoll(p, !ask.Request.Wait) {
		return
	}
	c.changes.polls = append(c.changes.polls, p)
	c.setTimer(&p.timeout, PollTime, func() {
		c.changes.polls = slices.DeleteFunc(c.changes.polls, func(other *poll) bool { return other == p })
		c.answerPoll(p, true)
	})
}

func (c *Core) answerPolls() {
	if l := &c.changes; l.polled != l.last {
		l.polled = l.last
		l.polls = slices.DeleteFunc(l.polls, func(p *poll) bool { return c.answerPoll(p, false) })
	}
}

// answerPoll answers with a page of changes. Unless it must, it does not answer with none.
func (c *Core) answerPoll(p *poll, must bool) bool {
	l, q := &c.changes, &p.Request
	var reply Reply
	if q.Cursor.Leader != l.leader || max(q.Cursor.Sequence, q.Cursor.Began) < l.forgotten {
		q.Cursor, reply.Reset = Cursor{Leader: l.leader, Began: l.last}, true
	}
	size := 0
	l.names.Ascend(q.Cursor.Sequence+1, func(sequence uint64, name string) bool {
		if q.Name == "" || q.Name == name {
			e := kindapi.Event{Type: kindapi.Deleted, Object: &kindapi.Object{Kind: c.cfg.Kind, Name: name}}
			if o, _ := c.objects.Get(name); o != nil && o.Generation > 0 && o.sequence == sequence {
				e = kindapi.Event{Type: kindapi.Changed, Object: new(c.describe(o, &o.Record))}
			}
			size += encodedSize(e.Object)
			if size > pageBytes && len(reply.Events) > 0 {
				reply.More = true
				return false
			}
			reply.Events = append(reply.Events, e)
		}
		q.Cursor.Sequence = sequence
		return true
	})
	if !must && !reply.Reset && len(reply.Events) == 0 {
		return false
	}
	reply.Cursor = q.Cursor
	c.stopTimer(&p.timeout)
	c.effect(Answer{p.Token, reply, reply.Reset})
	return true
}
