package framework

import (
	"context"
	"errors"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

const listSlavesEvery = 2 * time.Second

// A slaveWatch polls the master page by page, which therefore keeps nothing for it and checks the
// policy each time. Only handlers use it.
type slaveWatch struct {
	notify  func([]offer.ListedSlave, error)
	pages   []*message.SlaveList
	next    int  // the page that was asked for
	changed bool // since notify was called
	refused string
	first   uint64 // the Version of this round's first page
	version uint64 // that of the last whole round
	stop    func() // of the timer
}

// WatchSlaves calls f as a handler with all slaves, the oldest first, and again within seconds of each
// change. F may keep the list, but must not change the slices inside it. It gets an error instead while
// the access policy denies the framework access.ViewCluster. A later call replaces f, and nil ends the
// watch.
func (s *Session) WatchSlaves(f func(slaves []offer.ListedSlave, err error)) {
	s.After(0, func(context.Context, *Session) error {
		s.slaves = slaveWatch{notify: f, stop: s.slaves.stop}
		s.slaves.ask(s)
		return nil
	})
}

// expected returns the request for the next page.
func (w *slaveWatch) expected() *message.ListSlaves {
	m := &message.ListSlaves{}
	if w.next > 0 {
		m.From = w.pages[w.next-1].Next
	} else {
		m.Version = w.version
	}
	if w.next < len(w.pages) && w.pages[w.next].From == m.From {
		m.Digest = w.pages[w.next].Digest
	}
	return m
}

// ask sends the next request. The timer repeats it if it is lost, or else begins the next round.
func (w *slaveWatch) ask(s *Session) {
	if w.stop != nil {
		w.stop()
	}
	if w.notify == nil {
		return
	}
	w.stop = s.After(listSlavesEvery, func(context.Context, *Session) error {
		w.ask(s)
		return nil
	})
	_ = s.call(w.expected()) // it fails only once the session has ended
}

func (w *slaveWatch) handlePage(s *Session, page *message.SlaveList) {
	asked := w.expected()
	switch {
	case w.notify == nil || page.From != asked.From:
		return
	case page.Refused != "":
		if page.Refused != w.refused {
			w.refused, w.changed = page.Refused, true
			w.version = 0
			w.notify(nil, errors.New(page.Refused))
		}
		return
	case page.Version != 0 && page.Version == asked.Version: // no page has changed
		return
	case page.Digest == asked.Digest:
		w.pages[w.next].Next = page.Next
	case page.Unchanged: // it answers an earlier request, for a page that has been replaced since
		return
	case w.next < len(w.pages):
		w.pages[w.next], w.changed = new(*page), true
	default:
		w.pages, w.changed = append(w.pages, new(*page)), true
	}
	if w.next == 0 {
		w.first = page.Version
	}
	w.next++
	if page.Next != 0 {
		w.ask(s)
		return
	}
	changed := w.changed || w.next < len(w.pages)
	w.pages, w.next, w.changed, w.refused = w.pages[:w.next], 0, false, ""
	w.version = w.first
	if changed {
		var all []offer.ListedSlave
		for _, p := range w.pages {
			all = append(all, p.Slaves...)
		}
		w.notify(all, nil)
	}
}
