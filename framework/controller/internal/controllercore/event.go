package controllercore

import (
	"time"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// An Event is one of the types below.
type Event any

// The events.
type (
	// Loaded is the first event, apart from Draining. Epoch is the leading master's.
	Loaded struct {
		Entries []keyvalue.Entry
		Epoch   uint64
		OnHold  bool // the cluster is on hold until a Resumed
	}
	// Resumed ends Loaded.OnHold.
	Resumed struct{}
	// Asked is answered by Answer.
	Asked struct {
		Token   uint64
		Request Request
	}
	// Reported is a batch of the launcher's outcomes. It is answered by Stored.
	Reported struct {
		Token    uint64
		Outcomes []core.Outcome
	}
	// Committed answers a Commit. With Err, nothing was applied.
	Committed struct {
		Token uint64
		Err   *offer.Refusal
	}
	// Authorized answers Authorize. Starts have the role and the user that the policy implies.
	Authorized struct {
		Token  uint64
		Name   string
		Starts []Start
		Share  *Share
		Err    string
		// Denied is set if Err is only that this one of the Senders may not run them.
		Denied *Caller
	}
	// Rejected says that the launcher has not taken a Launch.
	Rejected struct {
		Task offer.TaskID
		Why  string
	}
	// SlavesListed brings the slaves after each change, or the reason why there is no list.
	SlavesListed struct {
		Slaves []offer.ListedSlave
		Err    string
	}
	// SlavesChecked answers CheckSlaves. A slave is absent unless it is Accounted for or Gone.
	SlavesChecked struct{ Asked, Accounted, Gone []offer.SlaveID }
	// SlavesProbed answers ProbeSlaves.
	SlavesProbed struct{ Asked, Connected []offer.SlaveID }
	// Draining is a drain notice.
	Draining offer.DrainNotice
	// ClockSetBack says that a pass has found the time of the last restore to be after the present one.
	ClockSetBack struct{ To time.Time }
	// Resubscribed says that the session has a master again.
	Resubscribed struct{}
	// Unblocked says that a blocked callback has returned, in this process if Local. It is repeated.
	Unblocked struct {
		Block
		Local bool
	}
	// Tick says that Deadline has passed.
	Tick struct{}
)

// An Effect is one of the types below.
type Effect any

// The effects.
type (
	// Commit stores all changes or none. Reserve is above zero if they add work: the store must then
	// also have room for so many objects and tasks to keep running.
	Commit struct {
		Token   uint64
		Changes []keyvalue.Change
		Reserve int
	}
	// Answer replies to a request. With Confirm it rests on memory alone, and holds only if this
	// instance still leads.
	Answer struct {
		Token   uint64
		Reply   Reply
		Confirm bool
	}
	// Stored answers Reported.
	Stored struct {
		Token uint64
		Err   *offer.Refusal
	}
	// Authorize asks whether each of the callers may run the tasks. So must the Senders, who give
	// them no role, user or share.
	Authorize struct {
		Token   uint64
		Name    string
		Callers []Caller
		Senders []Caller
		Starts  []Start
		Access  offer.ServiceAccess // see Record.Access
	}
	// Continue gives the launcher the stored leader epoch, before the first Launch.
	Continue struct{ Epoch uint64 }
	// Launch hands a task or a group to the launcher.
	Launch struct {
		Task  offer.TaskID
		Saved launchercore.Saved
	}
	// Kill ends a task or a group of the launcher.
	Kill struct {
		Task         offer.TaskID
		WithinBudget bool
		KeepRoom     bool // a later pass may start a replacement
	}
	// KeepHome changes Saved.KeepHome for a task of the launcher.
	KeepHome launchercore.HomeKept
	// KillUnknown ends a task that has no record.
	KillUnknown struct {
		Task  offer.TaskID
		Slave offer.SlaveID
	}
	// Wipe destroys the volumes of a task.
	Wipe struct {
		Task offer.TaskID
		Role string
	}
	// SetBudget declares an object's disruption budget.
	SetBudget offer.Budget
	// WatchSlaves asks for SlavesListed from now on.
	WatchSlaves struct{}
	// CheckSlaves asks what has become of some slaves.
	CheckSlaves []offer.SlaveID
	// ProbeSlaves asks which of some slaves, sorted, are connected to the master.
	ProbeSlaves []offer.SlaveID
	// SetProblems replaces the problems that operators see.
	SetProblems []offer.Problem
	// Warn logs the new error of an object.
	Warn struct{ Name, Error string }
)
