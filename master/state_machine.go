package master

import (
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

// stateMachine is a *mastercore.Core. The interface keeps the core's types, and the cost of
// compiling them, out of the packages that import this one.
type stateMachine interface {
	Step(now time.Time, ev mastercore.Event, out []mastercore.Effect) []mastercore.Effect
	Deadline() time.Time
	View() *mastercore.View
	Explain(now time.Time, id offer.FrameworkID, role string, on offer.SlaveID) (mastercore.Why, *offer.Refusal)
	Survey(d time.Duration, known map[offer.SlaveID]bool) *mastercore.Survey
	SlaveConn(id offer.SlaveID) mastercore.ConnID
	FrameworkConn(id offer.FrameworkID) mastercore.ConnID
	Allocations() uint64
	Check() error
	Describe() string
}

// eventRecorder is a *recording.Recorder, which holds the core too.
type eventRecorder interface {
	Arrived(frame []byte, events []mastercore.Event)
	Follows(now time.Time) bool
	Event(now time.Time, ev mastercore.Event, effects []mastercore.Effect) mastercore.Event
	Effects(effects []mastercore.Effect)
	Settled()
	Close(why string)
}
