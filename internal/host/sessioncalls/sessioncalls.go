// Package sessioncalls gives this module's packages the calls of a framework.Session that users do
// not make. Unlike the public calls, Accept and CommitStore do not copy their arguments, so the
// caller must never change those afterwards.
package sessioncalls

import (
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// Calls are the private calls of one session. The methods that implement them have the details.
type Calls struct {
	Accept func([]offer.OfferID, []offer.Operation, offer.Filter) error
	// MarkAnnounced says that the framework's problems tell what it will do after a hold.
	MarkAnnounced func()

	// The calls of package store.
	CommitStore func(changes []keyvalue.Change, admits bool, done func(kvtable.Outcome))
	ListStore   func(prefix string, one bool, done func([]keyvalue.Entry, offer.Reason))
	ViewStore   func(q kvtable.Query, done func(kvtable.Excerpts, offer.Reason))
	AnswerStore func(f func(offer.Reason))
}

// A Slot is embedded in a Session, which thereby exports nothing more.
type Slot struct{ own Calls }

func (s *Slot) slot() *Slot { return s }

type session interface{ slot() *Slot }

// Bind gives a new session its calls.
func Bind(s session, calls Calls) { s.slot().own = calls }

// Of returns a session's calls.
func Of(s session) *Calls { return &s.slot().own }
