// Package slaverecord defines the records of a slave's journal. They are apart from slavecore so
// that package wire can encode them without linking the slave's core into every client.
package slaverecord

import (
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Record is one immutable entry of a slave's journal. Replaying the records in order restores the
// slave's state. RecordKind is its number on disk; the numbers are append-only.
type Record interface{ RecordKind() RecordKind }

// RecordKind numbers the records.
type RecordKind uint8

// The kinds.
const (
	RecordRegistered RecordKind = 1 + iota
	RecordReign
	RecordLaunched
	RecordUpdated
	RecordAcked
	RecordResources
	RecordDraining
	RecordExecutorStarted
	RecordExecutorEnded
	RecordBoot
	RecordKilled
	RecordReadied
)

// Registered fixes the slave's identity.
type Registered struct {
	Cluster offer.ClusterID
	Slave   offer.Slave
	Proof   offer.UUID // that the id is its own, see message.SlaveRegister
}

// Reign is the highest reign whose messages the slave has accepted (L1).
type Reign struct{ Reign uint64 }

// Launched says that a task was accepted. It is on disk before the task is started (T5).
type Launched struct {
	Framework *offer.Framework // never nil, like Task
	Role      string
	Task      *offer.Task
	Container string           // of the task itself, or of its executor
	Group     uint64           // tasks of one launch group share a number above zero
	Executor  offer.ExecutorID // of the executor it runs under; empty for a task of its own
	At        time.Time        // when it was accepted: MaxCompletion counts from here
	Members   uint32           // the size of its group, whose records are adjacent; may be zero
	Uptime    time.Duration    // At by the clock since boot, which the shell adds; zero if not known
	Build     string           // the slave's, if the task is an endless function; empty if not known
}

// Updated appends a status to the task's stream. It is on disk before the status is sent or
// acknowledged to an executor.
type Updated struct {
	Framework offer.FrameworkID
	Status    *offer.Status // never nil
	// Encoded, if not nil, receives the wire encoding of Status from the journal's writer before
	// the checkpoint is answered. It is not stored.
	Encoded *string
}

// Acked takes the head off the task's stream; after a terminal one the task is forgotten (T10).
type Acked struct {
	Framework offer.FrameworkID
	Task      offer.TaskID
	UUID      offer.UUID
}

// Resources is the slave's total after an operation, with the operation's outcome.
type Resources struct {
	Total     resource.Resources
	Framework offer.FrameworkID
	Status    offer.OperationStatus
	Acked     bool
}

// Draining records a drain; nil ends it.
type Draining struct{ Config *offer.Drain }

// ExecutorStarted says that an executor was accepted. It is on disk before the executor starts. It
// is written again with Begun if the container does not mount the volumes of all its accepted
// tasks.
type ExecutorStarted struct {
	Framework offer.Framework
	Role      string
	Executor  offer.Executor
	Container string
	Token     string
	Volumes   resource.Resources // that its container shows; without Begun, empty means those of Executor
	Begun     bool               // its container was started, so that later tasks add nothing to Volumes
}

// ExecutorEnded says that a custom executor has ended.
type ExecutorEnded struct {
	Framework offer.FrameworkID
	Executor  offer.ExecutorID
}

// Boot names the boot of the machine: after another one, no process of an earlier run lives (S2).
type Boot struct{ ID string }

// Killed says that a kill was asked, so that a restarted slave goes on with it.
type Killed struct {
	Framework offer.FrameworkID
	Task      offer.TaskID
	Policy    *offer.KillPolicy
	Reason    offer.Reason // why, where it was not the framework that asked
}

// Readied records whether a framework calls a task with Discovery.AwaitReady ready.
type Readied struct {
	Framework offer.FrameworkID
	Task      offer.TaskID
	Ready     bool
}

func (*Registered) RecordKind() RecordKind      { return RecordRegistered }
func (*Reign) RecordKind() RecordKind           { return RecordReign }
func (*Launched) RecordKind() RecordKind        { return RecordLaunched }
func (*Updated) RecordKind() RecordKind         { return RecordUpdated }
func (*Acked) RecordKind() RecordKind           { return RecordAcked }
func (*Resources) RecordKind() RecordKind       { return RecordResources }
func (*Draining) RecordKind() RecordKind        { return RecordDraining }
func (*ExecutorStarted) RecordKind() RecordKind { return RecordExecutorStarted }
func (*ExecutorEnded) RecordKind() RecordKind   { return RecordExecutorEnded }
func (*Boot) RecordKind() RecordKind            { return RecordBoot }
func (*Killed) RecordKind() RecordKind          { return RecordKilled }
func (*Readied) RecordKind() RecordKind         { return RecordReadied }
