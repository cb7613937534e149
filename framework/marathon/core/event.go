package core

import (
	"time"

	launcher "github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// An Event is something that happens to a Core.
type Event interface{ event() }

// The events.
type (
	// Loaded is the first: everything that is stored.
	Loaded struct{ Entries []Entry }
	// Asked is a request, answered by an Answer.
	Asked struct {
		Ask     uint64
		Request Request
	}
	// Committed says how a Commit went; Err is empty if it is durable. Full says that the store had no room for it, and takes what deletes.
	Committed struct {
		Token uint64
		Err   string
		Full  bool
	}
	// Told brings what the launcher says, answered by Written, before which there is no other one. After an error the next one begins with the same
	// outcomes. With a Token of 0 it may come at any time, and never again.
	Told struct {
		Token    uint64
		Outcomes []launcher.Outcome
	}
	// Probed brings what a Probe has come to.
	Probed struct {
		Instance string
		Check    int // as in the Probe
		OK       bool
		Status   int    // of HTTP
		Type     string // of the answer's content
		Body     string
		Cause    string // in words, if it is not good
	}
	// Apart says that there is no connection to a master, or that there is one again.
	Apart struct{ Now bool }
	// Draining says that a slave is being drained, or no longer is.
	Draining offer.DrainNotice
	// Tick says that Deadline has passed.
	Tick struct{}
)

func (Loaded) event()    {}
func (Asked) event()     {}
func (Committed) event() {}
func (Told) event()      {}
func (Probed) event()    {}
func (Apart) event()     {}
func (Draining) event()  {}
func (Tick) event()      {}

// An Effect is something that a Core wants done.
type Effect interface{ effect() }

// The effects.
type (
	// Commit makes changes durable, answered by Committed. Parts says that they may be committed in parts.
	Commit struct {
		Token   uint64
		Changes []Change
		Parts   bool
		// Reserve is above zero if the changes add definitions. They must then be refused unless the
		// store also has room for this many apps and instances to keep running.
		Reserve int
	}
	// Launch has the launcher run an instance.
	Launch struct{ Task launcher.Task }
	// LaunchGroup has it run an instance of a pod.
	LaunchGroup struct{ Group launcher.Group }
	// Adopt tells the launcher of an instance that may run already.
	Adopt struct {
		Task  launcher.Task
		At    launcher.Placed
		State offer.State
	}
	// Kill ends an instance; a nil Policy is the cluster's.
	Kill struct {
		Instance string
		Policy   *offer.KillPolicy
	}
	// SetReady declares whether a running task is available.
	SetReady struct {
		Task  offer.TaskID
		Slave offer.SlaveID
		Ready bool
	}
	// SetProblems replaces the problems that operators are shown.
	SetProblems struct{ Problems []offer.Problem }
	// SetBudget changes the disruption budget of an app.
	SetBudget struct{ Budget offer.Budget }
	// Wipe destroys the persistent volumes of an instance that has ended.
	Wipe struct{ Instance, Role string }
	// Probe looks at an instance, answered by Probed.
	Probe struct {
		Instance string
		Check    int // index of the health check, or Readiness
		Host     string
		IP       string // the slave's advertised IP, if it has one, for a Host that does not resolve
		Port     int
		Protocol string // spec.HTTP, spec.HTTPS or spec.TCP
		Path     string
		Timeout  time.Duration
	}
	// Answer answers a request. One of Err and Result says what came of it. One that is recalled rests on what this core remembers, and on nothing that was
	// written: it is true only if this core leads still.
	Answer struct {
		Ask      uint64
		Result   Result
		Err      *spec.Error
		Recalled bool
	}
	// Written answers Told: everything that it brought is durable, or Err says why not.
	Written struct {
		Token uint64
		Err   string
	}
	// Publish tells whoever listens to events.
	Publish struct{ Notice Notice }
	// Fail ends the reign: the state in memory may differ from what is stored.
	Fail struct{ Why string }
)

func (Commit) effect()      {}
func (Launch) effect()      {}
func (LaunchGroup) effect() {}
func (Adopt) effect()       {}
func (Kill) effect()        {}
func (SetBudget) effect()   {}
func (SetReady) effect()    {}
func (SetProblems) effect() {}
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
