package framework

import (
	"context"
	"errors"

	"github.com/meros-project/meros/offer"
)

// A Scheduler is the user's program. Its methods, and those of the optional interfaces, are the
// session's handlers. They are called one at a time on one goroutine, so a slow handler delays only
// its own framework. The context ends with the session. A panic ends the session with an error
// that has the stack; see [RestartOnPanic]. So does runtime.Goexit, which t.Fatal calls. A handler that
// has run for 30 s is logged, and listed as the problem "scheduler-blocked". Its arguments are its own.
type Scheduler interface {
	// Subscribed is called after the first subscription and after each reconnection. An error ends
	// the session.
	Subscribed(ctx context.Context, s *Session) error
	// Offers delivers new offers. They stay valid until they are accepted, declined or rescinded, or
	// until they time out at the master. An error ends the session. A session's first offers follow a
	// status of each live task; see Config.StoresAttempts.
	Offers(ctx context.Context, s *Session, offers []offer.Offer) error
	// Status delivers a task's status update. Returning nil acknowledges it. After ErrHeld the
	// program acknowledges it later with Session.Acknowledge. After any other error it is delivered
	// again. The same status may arrive more than once.
	Status(ctx context.Context, s *Session, st offer.Status) error
}

// ErrHeld is what Scheduler.Status returns for a status that the program will acknowledge later with
// Session.Acknowledge, typically once it is persisted. Other handlers run meanwhile. The status is
// not delivered again in this session, even after a master failover; if the program dies first, the
// next one receives it. A session holds at most 20,000 statuses and delivers further ones again
// later.
var ErrHeld = errors.New("framework: the status is held and will be acknowledged later")

// A Rescinder is notified when offers are no longer valid. Using such an offer is harmless: its
// tasks end as TASK_DROPPED.
type Rescinder interface {
	Rescinded(ctx context.Context, s *Session, offers []offer.OfferID)
}

// A MessageReceiver receives messages from executors. They may be lost or duplicated.
type MessageReceiver interface {
	Message(ctx context.Context, s *Session, slave offer.SlaveID, executor offer.ExecutorID, data []byte)
}

// A FailureReceiver is notified when a slave is lost (executor is empty) or an executor has ended
// (exit is set, to status 127 if it could not be started). Delivery is best effort.
type FailureReceiver interface {
	Failed(ctx context.Context, s *Session, slave offer.SlaveID, executor offer.ExecutorID, exit *offer.Exit)
}

// An OperationReceiver receives the outcomes of operations that have an ID. Returning nil
// acknowledges one, as in Scheduler.Status.
type OperationReceiver interface {
	OperationStatus(ctx context.Context, s *Session, st offer.OperationStatus) error
}

// A Disconnecter is notified when the connection to the leading master is lost. All offers are void
// then. Subscribed follows when the session has reconnected.
type Disconnecter interface {
	Disconnected(ctx context.Context, s *Session)
}

// An ErrorReceiver is notified when the master refuses a call that the session could not validate
// itself. An error that ends the session is returned by Run instead.
type ErrorReceiver interface {
	Refused(ctx context.Context, s *Session, refusal *offer.Refusal)
}

// Funcs is a Scheduler made of functions. Those that are nil do nothing: a nil OnStatus acknowledges every status, a nil OnOffers declines
// every offer.
type Funcs struct {
	OnSubscribed func(ctx context.Context, s *Session) error
	OnOffers     func(ctx context.Context, s *Session, offers []offer.Offer) error
	OnStatus     func(ctx context.Context, s *Session, st offer.Status) error
}

// Subscribed implements Scheduler.
func (f Funcs) Subscribed(ctx context.Context, s *Session) error {
	if f.OnSubscribed == nil {
		return nil
	}
	return f.OnSubscribed(ctx, s)
}

// Offers implements Scheduler.
func (f Funcs) Offers(ctx context.Context, s *Session, offers []offer.Offer) error {
	if f.OnOffers == nil {
		return s.Decline(IDs(offers))
	}
	return f.OnOffers(ctx, s, offers)
}

// Status implements Scheduler.
func (f Funcs) Status(ctx context.Context, s *Session, st offer.Status) error {
	if f.OnStatus == nil {
		return nil
	}
	return f.OnStatus(ctx, s, st)
}

// IDs returns the ids of offers, as Accept and Decline take them.
func IDs(offers []offer.Offer) []offer.OfferID {
	ids := make([]offer.OfferID, len(offers))
	for i := range offers {
		ids[i] = offers[i].ID
	}
	return ids
}
