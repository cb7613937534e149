// Package executorhost lets frameworktest stand in for the slave and the clock of an executor.Session,
// and marks our own executors.
package executorhost

import (
	"time"

	"github.com/meros-project/meros/internal/base/hidden"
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

// Bind gives a new *executor.Session its host.
func Bind(session hidden.Owner, host Host) { hidden.Set(session, host) }

// Of returns a session's host, or nil if it has a real slave.
func Of(session hidden.Owner) Host {
	host, _ := hidden.Get(session).(Host)
	return host
}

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
