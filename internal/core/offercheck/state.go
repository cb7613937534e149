package offercheck

import (
	"github.com/meros-project/meros/offer"
)

func set(s ...offer.State) (m uint16) {
	for _, x := range s {
		m |= 1 << x
	}
	return m
}

var ended = set(offer.Finished, offer.Failed, offer.Killed, offer.Lost, offer.Error, offer.Dropped, offer.Gone, offer.GoneByOperator)

// follows is the one transition table: follows[from] is the set of states that may come next (invariant T2). A repeat of the same
// state is a fresh report about it (health, for instance) and is allowed outside terminal states.
var follows = [offer.Unknown + 1]uint16{
	offer.Staging:     ended | set(offer.Staging, offer.Starting, offer.Running, offer.Killing, offer.Unreachable),
	offer.Starting:    ended&^set(offer.Dropped, offer.Error) | set(offer.Starting, offer.Running, offer.Killing, offer.Unreachable),
	offer.Running:     ended&^set(offer.Dropped, offer.Error) | set(offer.Running, offer.Killing, offer.Unreachable),
	offer.Killing:     ended&^set(offer.Dropped, offer.Error) | set(offer.Killing, offer.Unreachable),
	offer.Unreachable: ended | set(offer.Unreachable, offer.Staging, offer.Starting, offer.Running, offer.Killing),
	offer.Unknown:     ended | set(offer.Unknown, offer.Unreachable, offer.Staging, offer.Starting, offer.Running, offer.Killing),
}

// CanFollow reports whether a task may go from state from to state to. Nothing follows a terminal
// state.
func CanFollow(from, to offer.State) bool {
	return from.Valid() && to.Valid() && follows[from]&(1<<to) != 0
}
