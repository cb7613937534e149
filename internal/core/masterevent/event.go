// Package masterevent declares the events of the master's core. It is separate from mastercore so
// that package wire can encode them without linking that core into every slave and framework.
package masterevent

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
)

// ConnID names a connection of a slave, framework or operator. The shell counts them up in the order in which they
// are made, and never reuses one within a reign.
type ConnID uint64

// An Event is one of the structs below: the whole input of a mastercore.Core.
type Event interface{ event() }

// Received is one message from a connection, in the order in which it came. A connection is new when its first message arrives.
type Received struct {
	Conn      ConnID
	Principal string // authenticated identity of the peer; empty when there is none
	Message   message.Message
}

// Disconnected reports that a connection has ended. It is the connection's last event.
type Disconnected struct{ Conn ConnID }

// Backlog reports on a connection whose peer has yet to read much of what it was sent. The core ignores
// one that comes after Disconnected.
type Backlog struct {
	Conn    ConnID
	Full    bool // the peer should be sent as little as possible, until a Backlog without Full
	Reading bool // it has just read a part
}

// Committed answers Propose: the commands are committed and applied, with these results, one each.
type Committed struct {
	Token   uint64
	Results []registry.Result
}

// NotCommitted answers Propose when the commands were not, or perhaps not, committed.
type NotCommitted struct {
	Token   uint64
	Unknown bool // the outcome is unknown; false: they were certainly not committed
}

// Called is an operator's call, answered by Answer with the same Token.
type Called struct {
	Token     uint64
	Principal string
	Call      message.Operate
}

// Tick reports that Deadline has passed. An early Tick is harmless.
type Tick struct{}

// Flush says that the leader is about to step down. The core proposes the use of roles that it has
// not committed yet, and goes on as before.
type Flush struct{}

// Supplied says what pools do for demands, where that has changed. It changes only explanations.
type Supplied struct{ Demands []Supply }

// A Supply is what pools do for one demand.
type Supply struct {
	Demand uint64 // its number under this leader
	Text   string // empty if they do nothing
	Coming bool   // a machine is on its way
}

func (Received) event()     {}
func (Disconnected) event() {}
func (Backlog) event()      {}
func (Committed) event()    {}
func (NotCommitted) event() {}
func (Called) event()       {}
func (Tick) event()         {}
func (Flush) event()        {}
func (Supplied) event()     {}
