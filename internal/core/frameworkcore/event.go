package frameworkcore

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// An Event is one of the structs below: the whole input of a Core.
type Event interface{ event() }

// Connected reports a new connection to the leading master. Conn increases with each connection,
// and events that name an older one are ignored.
type Connected struct{ Conn uint64 }

// Disconnected says that the connection has ended.
type Disconnected struct{ Conn uint64 }

// FromMaster is a message from the master. Its envelope carries the master's reign (leader epoch).
type FromMaster struct {
	Conn     uint64
	Envelope message.Envelope
}

// Called is a call of the user's program: any message from a framework to the master, except
// Subscribe and Acknowledge. An Update acknowledges a status that the handler has held.
type Called struct{ Call message.Message }

// Handled reports that the handler has returned from a Deliver. Ok means that it accepted the
// status, which is then acknowledged. Held means that a later call will acknowledge it; until then
// the status is not delivered again.
type Handled struct {
	Seq      uint64
	Ok, Held bool
}

// Stopping is the last event of a session that ends while its framework goes on.
type Stopping struct{}

// Tick reports that time has passed. It may come before Deadline.
type Tick struct{}

func (Connected) event()    {}
func (Disconnected) event() {}
func (FromMaster) event()   {}
func (Called) event()       {}
func (Handled) event()      {}
func (Stopping) event()     {}
func (Tick) event()         {}

// An Effect is one of the structs below: what the shell is to do, in order.
type Effect interface{ effect() }

// Send sends a message to the master, on the connection if it is still the current one.
type Send struct {
	Conn    uint64
	Message message.Message
}

// Reconnect drops the connection and looks for the leader again.
type Reconnect struct{ Refusal *offer.Refusal }

// Deliver gives a message to the handler, which gets messages one at a time and in order. A Leader
// message means that the master is lost. The shell answers with Handled and the same Seq.
type Deliver struct {
	Seq     uint64
	Message message.Message
}

// End ends the session for good. A nil Refusal means that it was torn down as asked.
type End struct {
	Refusal        *offer.Refusal
	WrongPrincipal bool // the framework has named another principal than its connection's
}

// Note is an event for the log and the metrics. No decision depends on it.
type Note struct {
	Event  string
	Task   offer.TaskID
	Reason offer.Reason
	Text   string
}

func (Send) effect()      {}
func (Reconnect) effect() {}
func (Deliver) effect()   {}
func (End) effect()       {}
func (Note) effect()      {}
