package framework

import (
	"context"

	"github.com/meros-project/meros/offer"
)

// A DrainReceiver is a Scheduler that moves its services off a slave before a drain kills them. It
// is notified once for each draining slave on which it has tasks with an offer.Budget, and again
// after each subscription while the drain waits. A drain that is cancelled while the framework is
// disconnected is not reported.
type DrainReceiver interface {
	Draining(ctx context.Context, s *Session, notice offer.DrainNotice)
}
