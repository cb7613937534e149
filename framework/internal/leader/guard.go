package leader

import (
	"context"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/base/goexit"
)

// Guard returns st, except that a call that exits its goroutine ends the session. A leader makes calls
// from the store's own callbacks, where no Run would notice. The result cannot be bound to a session.
func Guard(s *framework.Session, st store.Store) store.Store {
	if _, inCluster := st.(clusterStore); inCluster {
		return st
	}
	return guardedStore{st, s}
}

type guardedStore struct {
	store.Store
	session *framework.Session
}

func (g guardedStore) Commit(changes []store.Change, done func(uint64, error)) {
	goexit.Notify(func() { g.Store.Commit(changes, done) }, g.fail)
}

func (g guardedStore) List(prefix string, done func([]store.Entry, error)) {
	goexit.Notify(func() { g.Store.List(prefix, done) }, g.fail)
}

func (g guardedStore) fail(exit error) {
	g.session.After(0, func(context.Context, *framework.Session) error { return exit })
}
