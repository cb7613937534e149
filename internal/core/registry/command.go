package registry

import (
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// An Entry is one log entry: the commands that were queued when it was proposed, in order, with the
// reign (leader epoch) of their proposer. An entry of any other reign than the current one is
// refused as a whole, unless it begins with Open. That fences deposed leaders.
type Entry struct {
	Reign    uint64
	Commands []Command
}

// A Key makes a command idempotent: a second command with the same key changes nothing and gets the
// first one's result. The last MaxKeys keys are remembered. Those of CommitStore and ReadStore are
// not, so that a busy store evicts no other keys.
type Key [16]byte

// A Command is one change, with its key.
type Command struct {
	Key Key
	Op  Op
}

// An Op is one of the plain structs below. OpKind is its number on the wire, append-only.
type Op interface{ OpKind() OpKind }

// OpKind numbers the ops.
type OpKind uint8

// The kinds.
const (
	OpOpen OpKind = 1 + iota
	OpAdmitSlave
	OpUpdateSlave
	OpMarkUnreachable
	OpMarkReachable
	OpMarkGone
	OpRemoveSlave
	OpDrainSlave
	OpSlaveDrained
	OpActivateSlave
	OpAdmitFramework
	OpUpdateFramework
	OpCountDown
	OpRemoveFramework
	OpSetRole
	OpPruneSlaves
	OpConfirm
	OpAddToken
	OpUseToken
	OpLeadFramework
	OpCommitStore
	OpReadStore
	OpSkip
	OpSetLevel
	OpSetPreempt
	OpChangeItems
	OpAdoptSlave
)

// Open begins a reign. It increments the reign and, in the log's first entry, fixes the cluster ID.
// Its result carries both.
type Open struct {
	Cluster offer.ClusterID // proposed; the first one wins
	Master  string          // the ID of the new leader
	Level   uint32          // the lowest feature level that the log has from now on
}

// Skip advances the reign and the counters of slave and framework IDs by these amounts, past values
// that lost entries may have issued. It directly follows Open in the same entry, and its result
// carries the new reign.
type Skip struct{ Reigns, Slaves, Frameworks uint32 }

// AdmitSlave gives a new slave its ID, which the result carries. Owner is the hash of a secret of
// that slave, which it must present to register again.
type AdmitSlave struct {
	Slave offer.Slave
	Owner Key
}

// UpdateSlave replaces an admitted slave's address, resources and attributes. Owner applies only to
// a slave that has none.
type UpdateSlave struct {
	Slave offer.Slave
	Owner Key
}

// MarkUnreachable records that a slave does not answer.
type MarkUnreachable struct {
	ID offer.SlaveID
	At time.Time
	// Disposable says that the slave is ephemeral, and had no volume or dynamic reservation. It needs
	// EphemeralLevel.
	Disposable bool
}

// MarkReachable brings an unreachable slave back under the same ID, even if it was pruned.
type MarkReachable struct {
	Slave offer.Slave
	Owner Key // as in UpdateSlave
}

// MarkGone retires a slave ID for ever.
type MarkGone struct {
	ID offer.SlaveID
	At time.Time
}

// RemoveSlave forgets a slave that has unregistered.
type RemoveSlave struct{ ID offer.SlaveID }

// DrainSlave records a request to empty a slave, and deactivates the slave.
type DrainSlave struct {
	ID    offer.SlaveID
	Drain offer.Drain
}

// SlaveDrained records that the last task of a draining slave has ended.
type SlaveDrained struct{ ID offer.SlaveID }

// ActivateSlave sets whether a slave's resources are offered. Activating it also ends its drain.
type ActivateSlave struct {
	ID     offer.SlaveID
	Active bool
}

// AdmitFramework gives a new framework its ID, which the result carries. A framework with standby
// instances (offer.StandBy) gets the ID of an existing one with the same name and principal. If
// there is none, Instance becomes its leading instance.
type AdmitFramework struct {
	Framework offer.Framework
	Instance  offer.UUID // zero if no instances stand by
}

// UpdateFramework replaces a framework's description.
type UpdateFramework struct{ Framework offer.Framework }

// CountDown records how much of their failover timeout disconnected frameworks have left. A
// negative Remaining records that a framework has connected again.
type CountDown struct{ Frameworks []Remaining }

// Remaining is one framework's share of a CountDown.
type Remaining struct {
	ID        offer.FrameworkID
	Remaining time.Duration
}

// RemoveFramework retires a framework ID and deletes its store.
type RemoveFramework struct{ ID offer.FrameworkID }

// SetRole sets those of a role's weight and quotas that are not nil. A role that is left with only
// defaults loses its record.
type SetRole struct {
	Role      string
	Weight    *resource.Scalar // thousandths, above zero
	Guarantee *resource.Quantities
	Limit     *resource.Quantities // kinds that are not named have no limit
}

// PruneSlaves forgets old unreachable and gone slaves.
type PruneSlaves struct{ IDs []offer.SlaveID }

// Confirm changes nothing, and its key is not remembered. Its commit proves that no later reign had
// begun when it was proposed.
type Confirm struct{}

func (*Open) OpKind() OpKind            { return OpOpen }
func (*Skip) OpKind() OpKind            { return OpSkip }
func (*AdmitSlave) OpKind() OpKind      { return OpAdmitSlave }
func (*UpdateSlave) OpKind() OpKind     { return OpUpdateSlave }
func (*MarkUnreachable) OpKind() OpKind { return OpMarkUnreachable }
func (*MarkReachable) OpKind() OpKind   { return OpMarkReachable }
func (*MarkGone) OpKind() OpKind        { return OpMarkGone }
func (*RemoveSlave) OpKind() OpKind     { return OpRemoveSlave }
func (*DrainSlave) OpKind() OpKind      { return OpDrainSlave }
func (*SlaveDrained) OpKind() OpKind    { return OpSlaveDrained }
func (*ActivateSlave) OpKind() OpKind   { return OpActivateSlave }
func (*AdmitFramework) OpKind() OpKind  { return OpAdmitFramework }
func (*UpdateFramework) OpKind() OpKind { return OpUpdateFramework }
func (*CountDown) OpKind() OpKind       { return OpCountDown }
func (*RemoveFramework) OpKind() OpKind { return OpRemoveFramework }
func (*SetRole) OpKind() OpKind         { return OpSetRole }
func (*PruneSlaves) OpKind() OpKind     { return OpPruneSlaves }
func (*Confirm) OpKind() OpKind         { return OpConfirm }

// A Result is the outcome of one command. It is the same on every master.
type Result struct {
	Err       *offer.Refusal // nil when the change was made, or had been made before under the same key
	Reign     uint64         // of Open and Skip
	Cluster   offer.ClusterID
	Slave     offer.SlaveID     // of AdmitSlave
	Framework offer.FrameworkID // of AdmitFramework
	Store     *StoreResult      // of CommitStore and ReadStore
}
