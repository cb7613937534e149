package launchercore

import (
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// An Event is something that happens to a Core.
type Event interface{ event() }

// The events.
type (
	// Subscribed says that the session is subscribed.
	Subscribed struct {
		Demands bool // the master plans for demands
		// EndsKept says that slaves keep this framework's tasks until their ends are acknowledged,
		// and that no attempt is restored whose end was acknowledged, unless it is Restored.Unsure.
		EndsKept bool
		// Framework is the session's ID. Without it, volumes are neither labelled with it nor looked up.
		Framework offer.FrameworkID
		// SlotPrefix begins the IDs of this leader's slots. Without it there are none.
		SlotPrefix string
	}
	// Disconnected says that the session has lost its master, and that all offers are void.
	Disconnected struct{}
	// Offered brings offers.
	Offered struct{ Offers []offer.Offer }
	// Explained brings what the master says about demands.
	Explained struct{ Statuses []offer.DemandStatus }
	// Rescinded takes offers back.
	Rescinded struct{ Offers []offer.OfferID }
	// Updated brings the state of a task.
	Updated struct{ Status offer.Status }
	// Operated brings the outcome of an operation.
	Operated struct{ Status offer.OperationStatus }
	// Submitted is a task that should run. It is answered with a Refused effect if it is not taken.
	Submitted struct {
		Task         core.Task
		ChecksFields bool // as in Restored
	}
	// SubmittedGroup is a group that should run, answered as Submitted.
	SubmittedGroup struct {
		Group        core.Group
		ChecksFields bool
	}
	// Adopted is a task that runs already, answered as Submitted.
	Adopted struct {
		Task  core.Task
		At    core.Placed
		State offer.State
	}
	// Restored is a task, or else a group, whose earlier attempts were made by another process. It
	// is answered as Submitted.
	Restored struct {
		Task                       *core.Task
		Group                      *core.Group
		Attempts, Failures, Losses int
		// MemoryRetries is that of the last Outcome.
		MemoryRetries int
		// At has the place of each member if an attempt may be running. If it is empty, the next
		// attempt begins no earlier than NotBefore.
		At        []core.Placed
		NotBefore time.Time
		// Unsure says that the attempt may have run although no slave knows it, because the record
		// is old or from another cluster.
		Unsure bool
		// Seniority is for the next attempt.
		Seniority Seniority
		// Gated makes every attempt but the first wait for a Released event.
		Gated bool
		// AppendsRetries makes later attempts append to the files of Task.Process.
		AppendsRetries bool
		// Wrap is for the next attempt; nil leaves the task's Data as it is.
		Wrap Wrap
		// ChecksFields sets envelope.Attempt.ChecksFields in the attempts of functions that have no Wrap.
		ChecksFields bool
		// Avoid has slaves whose programs could not run the task. The next attempt prefers others.
		Avoid []offer.SlaveID
		// MayShareSlot lets the next attempt run in a slot, if it is a quick warm call.
		MayShareSlot bool
		// Template, unless it is zero, is equal for tasks that are valid if one of them is, apart from
		// their IDs and sizes.
		Template uint64
	}
	// Parked takes a gated task or group out of the queue until it is Released. It does nothing if
	// an attempt has begun.
	Parked struct{ ID string }
	// Evicted forgets a gated task that is parked, without an outcome. Its queue restores it later.
	Evicted struct{ ID string }
	// Released lets a gated task or group that is parked begin its next attempt.
	Released struct {
		ID        string
		Wrap      Wrap
		Seniority Seniority
		Avoid     []offer.SlaveID // as in Restored

		MayShareSlot bool // likewise
	}
	// Killed ends a task or a group. It is answered with a Refused effect if there is none of that id.
	Killed struct {
		ID     string
		Policy *offer.KillPolicy // nil: the task's own
		// Release ends the task as TASK_KILLED without waiting for a slave that is silent, unless it
		// has a lease. The attempt is killed when the slave returns.
		Release bool
	}
	// Discounted has the constraints with these operators ignore a task's current attempt, as for a task
	// that is about to be replaced. All others count it. Each such event replaces the previous one.
	Discounted struct {
		Task      offer.TaskID
		Operators []core.Operator
	}
	// HomeKept changes a task's Saved.KeepHome.
	HomeKept struct {
		Task offer.TaskID
		Keep bool
	}
	// Regrouped tells GROUP_BY how many values of each field a set is to use, such as {"zone": 2}.
	// Without a number of its own, GROUP_BY then uses that many before it uses one twice. With a larger
	// number, it lets that many take all tasks. This holds, also while the set is empty, until Groups is nil.
	Regrouped struct {
		Set    string
		Groups map[string]int
	}
	// Abandoned destroys a task's persistent volumes and releases its reservations, once the task
	// has ended and they are offered. It may be answered with a Refused effect.
	Abandoned struct {
		Task offer.TaskID
		Role string // defaults to the first one configured; that of the task if it is known
		// IfEmpty spares all volumes if any holds data; a Kept outcome then follows. The task must have ended.
		IfEmpty bool
	}
	// NotLaunched says that an Accept could not be sent.
	NotLaunched struct {
		Tasks []offer.Task
		Why   string
	}
	// Tick says that Deadline has passed.
	Tick struct{}
)

func (Subscribed) event()     {}
func (Disconnected) event()   {}
func (Offered) event()        {}
func (Explained) event()      {}
func (Rescinded) event()      {}
func (Updated) event()        {}
func (Operated) event()       {}
func (Submitted) event()      {}
func (SubmittedGroup) event() {}
func (Adopted) event()        {}
func (Restored) event()       {}
func (Parked) event()         {}
func (Evicted) event()        {}
func (Released) event()       {}
func (Killed) event()         {}
func (Discounted) event()     {}
func (HomeKept) event()       {}
func (Regrouped) event()      {}
func (Abandoned) event()      {}
func (NotLaunched) event()    {}
func (Tick) event()           {}

// An Effect is something that a Core wants done.
type Effect interface{ effect() }

// The effects.
type (
	// Accept uses offers of one slave and role: first for the operations in Before, then for Tasks,
	// which may be empty.
	Accept struct {
		Offers []offer.OfferID
		Before []Making
		Tasks  []offer.Task
		Refuse time.Duration
		Demand offer.DemandID // if the offer is a grant
		Keys   []KeyRequest
	}
	// Decline gives offers back.
	Decline struct {
		Offers []offer.OfferID
		Refuse time.Duration
	}
	// Declare withdraws demands and then declares others. For each demand it must keep its order
	// with the Accepts of that demand: a count leaves out exactly what was accepted before it.
	Declare struct {
		Demands  []offer.Demand
		Withdraw []offer.DemandID
	}
	// Suppress stops the plain offers of a role.
	Suppress struct{ Role string }
	// Revive resumes the plain offers of a role, and clears its filters.
	Revive struct{ Role string }
	// Kill asks for the end of a task.
	Kill struct {
		Task   offer.TaskID
		Slave  offer.SlaveID
		Policy *offer.KillPolicy
	}
	// Reconcile asks for the state of tasks, at most 1,000 of them.
	Reconcile struct{ Tasks []Ref }
	// Tell delivers an outcome to the user.
	Tell struct{ Outcome core.Outcome }
	// Avoiding says that the slaves that are avoided have changed, and lists them all. Suspects
	// still get tasks, but the last retries of several that failed there are waiting.
	Avoiding struct{ Slaves, Suspects []core.Avoided }
	// Refused answers the event before it.
	Refused struct{ Refusal *offer.Refusal }
)

// A Ref names a task whose state is asked for.
type Ref struct {
	Task  offer.TaskID
	Slave offer.SlaveID
	Lease time.Duration
}

func (Accept) effect()    {}
func (Decline) effect()   {}
func (Declare) effect()   {}
func (Suppress) effect()  {}
func (Revive) effect()    {}
func (Kill) effect()      {}
func (Reconcile) effect() {}
func (Tell) effect()      {}
func (Avoiding) effect()  {}
func (Refused) effect()   {}
