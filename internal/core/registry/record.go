package registry

import (
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// SlaveState is a slave's state in the registry.
type SlaveState uint8

// The states of a slave.
const (
	SlaveAdmitted SlaveState = iota
	SlaveUnreachable
	SlaveGone
)

// A SlaveRecord is the replicated state of a slave. It is immutable once stored.
type SlaveRecord struct {
	Slave    offer.Slave
	State    SlaveState
	Since    time.Time // when it became unreachable or gone
	Inactive bool
	Drain    *offer.Drain
	Drained  bool
	Owner    Key // see AdmitSlave; if zero, the next to register becomes the owner

	Disposable bool // see MarkUnreachable; false unless the slave is unreachable
}

// A FrameworkRecord is the replicated state of a framework. It is immutable once stored.
type FrameworkRecord struct {
	Framework offer.Framework
	Connected bool
	Remaining time.Duration // failover time left when it was last recorded
	Instance  offer.UUID    // the leading instance; zero without standbys or a store
}

// A RoleRecord holds a role's weight, quotas and preempt mode. It is immutable once stored.
type RoleRecord struct {
	Role      string
	Weight    resource.Scalar
	Guarantee resource.Quantities
	Limit     resource.Quantities
	Preempt   offer.PreemptMode
}

// Default reports whether the record has only default values.
func (r *RoleRecord) Default() bool {
	return r.Weight == DefaultWeight && len(r.Guarantee) == 0 && len(r.Limit) == 0 && r.Preempt == offer.PreemptNone
}

// A Header opens an export: the counters and the identity.
type Header struct {
	Cluster       offer.ClusterID
	Reign         uint64
	Master        string // the leader that opened the reign
	Level         uint32 // of the log, see SetLevel
	NextSlave     uint64 // number of the newest slave id
	NextFramework uint64 // number of the newest framework id
	Commands      uint64 // how many commands have been applied; numbers the keys
	Tokens        []Token
}

// A GoneRecord is the number of a gone slave that was pruned.
type GoneRecord struct{ Number uint64 }

// A KeyRecord is one remembered idempotency key, with its command's place in the history and its result.
type KeyRecord struct {
	Seq    uint64
	Key    Key
	Result Result
}

// A Trailer closes an export. Its counts must match the records before it, which exposes a torn
// snapshot.
type Trailer struct{ Slaves, Gone, Frameworks, Roles, Keys, Stores, Staged, Entries, Items int }

// A Record is one item of an export: a pointer to Header, SlaveRecord, GoneRecord, FrameworkRecord,
// RoleRecord, KeyRecord, StoreRecord, StagedRecord, EntryRecord, Item or Trailer, in this order.
// RecordKind is its number on the wire; numbers are never reused.
type Record interface{ RecordKind() RecordKind }

// RecordKind numbers the records of an export.
type RecordKind uint8

// The kinds of record.
const (
	RecordHeader RecordKind = 1 + iota
	RecordSlave
	RecordGone
	RecordFramework
	RecordRole
	RecordKey
	RecordTrailer // the last one of an export
	RecordStore
	RecordStaged
	RecordEntry
	RecordItem
)

// RecordKind implements Record, here and below.
func (*Header) RecordKind() RecordKind          { return RecordHeader }
func (*SlaveRecord) RecordKind() RecordKind     { return RecordSlave }
func (*GoneRecord) RecordKind() RecordKind      { return RecordGone }
func (*FrameworkRecord) RecordKind() RecordKind { return RecordFramework }
func (*RoleRecord) RecordKind() RecordKind      { return RecordRole }
func (*KeyRecord) RecordKind() RecordKind       { return RecordKey }
func (*Trailer) RecordKind() RecordKind         { return RecordTrailer }
