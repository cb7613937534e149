package marathoncore

import (
	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// An Event is something that happens to a Core.
type Event interface{ event() }

// The events.
type (
	// Loaded is the first event. It carries the whole store.
	Loaded struct {
		Entries     []Entry
		LeaderEpoch uint64 // of the leading master; zero if it is not known
		OnHold      bool   // the cluster is on hold until a Resumed
		// ListsVolumes says that ListVolumes is answered. Without it the records are trusted.
		ListsVolumes bool
	}
	// Asked is a request, answered by an Answer.
	Asked struct {
		Ask     uint64
		Request marathontypes.Request

		reason string // of a Cancel or a Restart that the core has asked for itself
	}
	// Committed is the result of a Commit. Err is empty if the changes are durable. Full means that
	// the store had no space; it still accepts deletions.
	Committed struct {
		Token uint64
		Err   string
		Full  bool
	}
	// Told carries the launcher's outcomes. The next Told must wait for Written, and after an error
	// must begin with the same outcomes. A Told with Token 0 may come at any time and is never
	// repeated.
	Told struct {
		Token    uint64
		Outcomes []core.Outcome
	}
	// Apart says that there is no connection to a master, or that there is one again.
	Apart struct{ Now bool }
	// SlavesListed brings all slaves after each change, or none if the master refuses to list them.
	SlavesListed struct{ Slaves []offer.ListedSlave }
	// Draining says that a slave is being drained, or no longer is.
	Draining offer.DrainNotice
	// Probed is the result of a Probe.
	Probed marathontypes.Probed
	// Tick says that Deadline has passed.
	Tick struct{}
)

func (Loaded) event()       {}
func (Asked) event()        {}
func (Committed) event()    {}
func (Told) event()         {}
func (Probed) event()       {}
func (Apart) event()        {}
func (SlavesListed) event() {}
func (Draining) event()     {}
func (Tick) event()         {}

// An Effect is something that a Core wants done.
type Effect interface{ effect() }

// The effects.
type (
	// Commit makes changes durable, answered by Committed. Parts says that they may be committed in
	// parts.
	Commit struct {
		Token   uint64
		Changes []Change
		Parts   bool
		// Reserve is above zero if the changes add definitions. They must then be refused unless
		// the store also has room for this many apps and instances to keep running.
		Reserve int
	}
	// Launch has the launcher run an instance.
	Launch struct{ Task core.Task }
	// LaunchGroup has it run an instance of a pod.
	LaunchGroup struct{ Group core.Group }
	// Adopt tells the launcher of an instance that may run already.
	Adopt struct {
		Task  core.Task
		At    core.Placed
		State offer.State
	}
	// Kill ends an instance; a nil Policy is the cluster's.
	Kill struct {
		Instance string
		Policy   *offer.KillPolicy
	}
	// GiveUp stops waiting for the end of a killed instance, so that constraints no longer count it.
	GiveUp struct{ Instance string }
	// KillUnknown ends a task that the launcher does not know.
	KillUnknown struct {
		Task  offer.TaskID
		Slave offer.SlaveID
	}
	// Reconcile asks the master for the status of every task.
	Reconcile struct{}
	// SetReady declares whether a running task is available.
	SetReady struct {
		Task  offer.TaskID
		Slave offer.SlaveID
		Ready bool
	}
	// SetProblems replaces the problems that operators are shown.
	SetProblems struct{ Problems []offer.Problem }
	// WatchSlaves asks for SlavesListed from now on. It may be repeated.
	WatchSlaves struct{}
	// Discount has the constraints with these operators ignore a task, and all others count it.
	Discount struct {
		Task      offer.TaskID
		Operators []core.Operator
	}
	// Regroup tells GROUP_BY how many values of each field a set is to use; see launchercore.Regrouped.
	Regroup launchercore.Regrouped
	// SetBudget changes the disruption budget of an app.
	SetBudget struct{ Budget offer.Budget }
	// Wipe destroys the persistent volumes of an instance that has ended.
	Wipe struct{ Instance, Role string }
	// Answer answers a request with Err or Result. Recalled means that it comes from memory without
	// a commit, so it is valid only if this core still leads.
	Answer struct {
		Ask      uint64
		Result   marathontypes.Result
		Err      *spec.Error
		Recalled bool
	}
	// Written answers Told: everything that it brought is durable, or Err says why not.
	Written struct {
		Token uint64
		Err   string
	}
	// Publish sends an event to subscribers.
	Publish struct{ Notice Notice }
	// Fail ends this leadership, because the state in memory may differ from the store.
	Fail struct{ Why string }
	// Probe asks for one health or readiness check, whose result is a Probed.
	Probe marathontypes.Probe
)

func (Commit) effect()      {}
func (Launch) effect()      {}
func (LaunchGroup) effect() {}
func (Adopt) effect()       {}
func (Kill) effect()        {}
func (GiveUp) effect()      {}
func (KillUnknown) effect() {}
func (Reconcile) effect()   {}
func (Discount) effect()    {}
func (Regroup) effect()     {}
func (SetBudget) effect()   {}
func (SetReady) effect()    {}
func (SetProblems) effect() {}
func (WatchSlaves) effect() {}
func (Wipe) effect()        {}
func (Probe) effect()       {}
func (Answer) effect()      {}
func (Written) effect()     {}
func (Publish) effect()     {}
func (Fail) effect()        {}

// Readiness stands for the readiness check in the place of a health check's index.
const Readiness = -1

// An Entry is a stored key with its value.
type Entry struct {
	Key   string
	Value []byte
}

// A Change sets a key, or deletes it if Value is nil.
type Change struct {
	Key   string
	Value []byte
}
