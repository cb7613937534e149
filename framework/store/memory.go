package store

import (
	"sync"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/host/sessioncalls"
	"github.com/meros-project/meros/offer"
)

type memory struct {
	binding sync.Mutex
	*local  // of the session that it is bound to
	session *framework.Session
}

// Memory returns a store for tests that behaves like a file but lives in memory. Once bound to a
// session (see Bind) it calls back as a handler, in virtual time in a simulated cluster. Keep it
// across a simulated restart to stand in for a file. After its session has ended, calls fail with
// ErrClosed until the next Bind. It needs no closing.
func Memory() Store { return &memory{local: newLocal()} }

// bind lets the handlers' goroutine of a session do the work, on a queue of its own: what a former session has not been answered is not carried out.
func (m *memory) bind(s *framework.Session) {
	m.binding.Lock()
	defer m.binding.Unlock()
	if m.session == s {
		return
	}
	next := newLocal()
	next.table, next.save, next.limit = m.local.table, m.local.save, m.local.limit
	next.start = func(work func()) {
		sessioncalls.Of(s).AnswerStore(func(r offer.Reason) {
			if r != offer.ReasonNone {
				next.broken = refusal(r)
			}
			work()
		})
	}
	m.session, m.local = s, next
}

func (m *memory) bound() *local {
	m.binding.Lock()
	defer m.binding.Unlock()
	return m.local
}

// Commit implements Store.
func (m *memory) Commit(changes []Change, done func(uint64, error)) { m.bound().Commit(changes, done) }

// List implements Store.
func (m *memory) List(prefix string, done func([]Entry, error)) { m.bound().List(prefix, done) }

// Watch implements Store.
func (m *memory) Watch(prefix string, told func(uint64, []Change)) (stop func()) {
	return m.bound().Watch(prefix, told)
}

func (m *memory) get(key string, done func([]Entry, error)) { m.bound().get(key, done) }
