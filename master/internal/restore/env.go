// Package restore turns a backup or a saved file into the first state of a cluster: which backup
// and whose credentials count, what a copy keeps, and what is cleaned up once the hold has ended.
package restore

import (
	"context"
	"log/slog"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
)

// Env describes the new master. Most fields are those of master.Config.
type Env struct {
	ClusterName string
	Advertise   string
	Place       filestore.Store // of its own backups, or nil
	Files       filestore.Store
	LocalFiles  string
	// KeepsNoCopies is true for an elector under which several masters need Files.
	KeepsNoCopies bool
	ValueDir      string
	MemoryBudget  int64
	SecretKeys    []offer.Secret
	Log           *slog.Logger
	TLS           bool
	Election      election.Elector

	CopyID        offer.ClusterID       // the ID that a copy gets
	InitialPolicy []registry.ItemChange // for a cluster that gets its first CA
}

// Options has the fields of master.RestoreOptions.
type Options struct {
	From             filestore.Store
	Backup           string
	Key              backups.Key
	Secrets          bool
	SkipDamagedFiles bool
	CredentialsDir   string
	Hosts            []string
}

// Target has the fields of master.RestoreTarget.
type Target struct {
	Copy      bool
	Masters   []string
	ReplicaID string
	Begin     func() error
	Seed      func(ctx context.Context, index uint64, state election.Snapshot) error
}

// Result has the fields of master.Restored.
type Result struct {
	Backup      backups.Info
	ClusterID   offer.ClusterID
	Credentials string
	Warnings    []string
}
