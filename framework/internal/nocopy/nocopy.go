// Package nocopy lets our own frameworks skip the copy that public calls make of their arguments.
// The caller must never change those arguments afterwards.
package nocopy

import (
	"context"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// Calls are a framework.Session's calls that only our own frameworks make.
type Calls struct {
	Accept      func([]offer.OfferID, []offer.Operation, offer.Filter) error
	CommitStore func(changes []keyvalue.Change, admits bool, done func(keyvalue.Outcome))
	// MarkAnnounced says that the framework's problems tell what it will do after a hold.
	MarkAnnounced func()
}

// A Slot is embedded in a Session, which thereby exports nothing more.
type Slot struct{ own Calls }

func (s *Slot) slot() *Slot { return s }

type session interface{ slot() *Slot }

// Bind gives a new session its calls.
func Bind(s session, calls Calls) { s.slot().own = calls }

// Of returns a session's calls.
func Of(s session) Calls { return s.slot().own }

type contextKey struct{}

// Allow returns a context under which a launcher keeps the tasks of a request as they are.
func Allow(ctx context.Context) context.Context { return context.WithValue(ctx, contextKey{}, true) }

// Allowed reports whether ctx comes from Allow.
func Allowed(ctx context.Context) bool { return ctx.Value(contextKey{}) != nil }
