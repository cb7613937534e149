// Package sessioncalls gives this module's packages the calls of a framework.Session that users do
// not make. Unlike the public calls, AcceptUncopied and CommitStore do not copy their arguments, so
// the caller must never change those afterwards.
package sessioncalls

import (
	"context"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/hidden"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// Calls are the private calls of one session. The methods that implement them have the details.
type Calls interface {
	AcceptUncopied([]offer.OfferID, []offer.Operation, offer.Filter) error
	// MarkAnnounced says that the framework's problems tell what it will do after a hold.
	MarkAnnounced()
	// Drive makes a new session one that a simulation runs; see package driven.
	Drive(ctx context.Context, master election.Peer) Driver

	// The calls of package store.
	CommitStore(changes []keyvalue.Change, admits bool, done func(kvtable.Outcome))
	ListStore(prefix string, one bool, done func([]keyvalue.Entry, offer.Reason))
	ViewStore(q kvtable.Query, done func(kvtable.Excerpts, offer.Reason))
	AnswerStore(f func(offer.Reason))
}

// A Driver delivers events to a session's scheduler, and receives its calls.
type Driver interface {
	// Describe returns the framework's description.
	Describe() offer.Framework
	// FirstOffers returns the roles that begin suppressed, and whether offers wait for the tasks' statuses.
	FirstOffers() (suppressed []string, awaitTasks bool)
	// Bind sets the receiver of the session's calls.
	Bind(call func(message.Message))
	// BindClock gives the session its time: now, and a way to have something done later. An error of
	// do ends the session.
	BindClock(now func() time.Time, after func(d time.Duration, do func() error))
	// Handle delivers a message to the scheduler. Ok acknowledges a status, and held means that the
	// scheduler will call Session.Acknowledge later. An error ends the session.
	Handle(m message.Message) (ok, held bool, err error)
}

// Of returns the calls of a *framework.Session.
func Of(session hidden.Owner) Calls { return hidden.Get(session).(Calls) }
