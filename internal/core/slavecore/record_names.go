package slavecore

import "github.com/meros-project/meros/internal/core/slaverecord"

// The records of the journal, which package slaverecord documents.
type (
	Record          = slaverecord.Record
	RecordKind      = slaverecord.RecordKind
	Registered      = slaverecord.Registered
	Reign           = slaverecord.Reign
	Launched        = slaverecord.Launched
	Updated         = slaverecord.Updated
	Acked           = slaverecord.Acked
	Resources       = slaverecord.Resources
	Draining        = slaverecord.Draining
	ExecutorStarted = slaverecord.ExecutorStarted
	ExecutorEnded   = slaverecord.ExecutorEnded
	Boot            = slaverecord.Boot
	Killed          = slaverecord.Killed
	Readied         = slaverecord.Readied
)

// The kinds of records.
const (
	RecordRegistered      = slaverecord.RecordRegistered
	RecordLaunched        = slaverecord.RecordLaunched
	RecordUpdated         = slaverecord.RecordUpdated
	RecordAcked           = slaverecord.RecordAcked
	RecordExecutorStarted = slaverecord.RecordExecutorStarted
)
