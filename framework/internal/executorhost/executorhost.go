// Package executorhost lets frameworktest stand in for the slave and the clock of an executor.Session,
// and marks our own executors.
package executorhost

import (
	"time"

	"github.com/meros-project/meros/offer"
)

// A Host takes a session's calls, after the session has validated them.
type Host interface {
	Describe() (offer.Slave, offer.Framework, offer.Executor)
	Update(offer.Status)
	Message(data []byte) error
	Now() time.Time
	// After calls do later. An error ends the executor.
	After(d time.Duration, do func() error)
}

// A Slot is embedded in a Session, which thereby exports nothing more.
type Slot struct{ host Host }

func (s *Slot) slot() *Slot { return s }

type session interface{ slot() *Slot }

// Bind gives a new session its host.
func Bind(s session, host Host) { s.slot().host = host }

// Trusted is embedded in an executor of this module that changes neither the tasks that it gets nor a
// status that it has reported. Its session does not copy them.
type Trusted struct{}

func (Trusted) trusted() {}

// IsTrusted reports whether an executor embeds Trusted.
func IsTrusted(executor any) bool {
	_, is := executor.(interface{ trusted() })
	return is
}

// A Rejoiner is a trusted executor that learns when its slave has welcomed it again, as after a restart.
// The call precedes the orders of the new connection.
type Rejoiner interface{ Rejoined() }

// Of returns a session's host, or nil if it has a real slave.
func Of(s session) Host { return s.slot().host }
