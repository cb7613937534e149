package store

import (
	"slices"
	"sync"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/host/sessioncalls"
	"github.com/meros-project/meros/internal/host/startwatch"
	"github.com/meros-project/meros/offer"
)

// cluster is the store in the masters' log, by way of a session.
type cluster struct {
	watchers
	mu      sync.Mutex
	session *framework.Session
	early   []func(*framework.Session) // calls before there was one
	doubts  []func(error)              // of those who have called Confirm since the last list was asked for
	asking  bool                       // such a list is on its way

	stopWarning func() bool // set by the first early call
}

// InCluster returns the framework's store in the masters' replicated log. It survives the loss of
// any machine. It is deleted with the framework, by a teardown or after the failover timeout. Calls
// wait for the first [Bind]; after 10 s of that, slog.Default gets one warning. Callbacks are handlers
// of the session.
//
// Only the leading instance can use it. After a takeover, commits of the old instance fail with
// ErrFenced, including those in flight. Watch therefore reports only the commits made through this
// value.
func InCluster() Store { return &cluster{} }

func (c *cluster) bind(s *framework.Session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.session = s
	if c.stopWarning != nil {
		c.stopWarning()
	}
	for _, call := range c.early {
		call(s)
	}
	c.early = nil
}

func (c *cluster) call(f func(*framework.Session)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session == nil {
		if c.stopWarning == nil {
			c.stopWarning = startwatch.WarnLater("a call to a Meros store waits until its scheduler leads, and calls store.Bind in Subscribed")
		}
		c.early = append(c.early, f)
		return
	}
	f(c.session)
}

// Commit implements Store.
func (c *cluster) Commit(changes []Change, done func(uint64, error)) {
	c.commit(plain.Clone(changes), done)
}

// CommitOwn is Commit for our own frameworks, which never change a value that they have encoded.
func (c *cluster) CommitOwn(changes []Change, done func(uint64, error)) {
	c.commit(slices.Clone(changes), done)
}

func (c *cluster) commit(changes []Change, done func(uint64, error)) {
	c.call(func(s *framework.Session) { sessioncalls.Of(s).CommitStore(changes, false, c.committed(changes, done)) })
}

// Admit is Commit for changes that add new work, which masters refuse before the store is full. Only
// our own frameworks call it, so it keeps the changes without a copy.
func (c *cluster) Admit(changes []Change, done func(uint64, error)) {
	c.call(func(s *framework.Session) { sessioncalls.Of(s).CommitStore(changes, true, c.committed(changes, done)) })
}

func (c *cluster) committed(changes []Change, done func(uint64, error)) func(kvtable.Outcome) {
	return func(o kvtable.Outcome) {
		if o.Revision == 0 {
			done(0, failure(o, kvtable.Check(changes)))
			return
		}
		c.tell(o.Revision, changes)
		done(o.Revision, nil)
	}
}

// List implements Store.
func (c *cluster) List(prefix string, done func([]Entry, error)) { c.list(prefix, false, done) }

func (c *cluster) get(key string, done func([]Entry, error)) { c.list(key, true, done) }

func (c *cluster) list(prefix string, one bool, done func([]Entry, error)) {
	c.call(func(s *framework.Session) {
		sessioncalls.Of(s).ListStore(prefix, one, func(entries []Entry, r offer.Reason) { done(entries, refusal(r)) })
	})
}
