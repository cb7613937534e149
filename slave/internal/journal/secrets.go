package journal

import (
	"slices"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
)

// redactRecord returns a record as the journal may hold it.
func redactRecord(r slavecore.Record) slavecore.Record {
	switch r := r.(type) {
	case *slavecore.Launched:
		if r.Task.HasInlineSecrets() {
			out := *r
			out.Task = r.Task.Redacted()
			return &out
		}
	case *slavecore.ExecutorStarted:
		if r.Executor.HasInlineSecrets() {
			out := *r
			out.Executor = *r.Executor.Redacted()
			return &out
		}
	}
	return r
}

// HoldsSecrets reports whether a record that an earlier release wrote has a secret's value.
func HoldsSecrets(r slavecore.Record) bool {
	var volumes []offer.Volume
	switch r := r.(type) {
	case *slavecore.Launched:
		volumes = r.Task.Volumes
		if r.Task.Executor != nil {
			volumes = r.Task.Executor.Volumes
		}
	case *slavecore.ExecutorStarted:
		volumes = r.Executor.Volumes
	}
	return slices.ContainsFunc(volumes, func(v offer.Volume) bool { return len(v.Secret) > 0 && !v.Secret.IsRedacted() })
}
