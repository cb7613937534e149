// Package restore turns a backup or a saved file into the first state of a cluster: which backup
// and whose credentials count, what a copy keeps, and what is cleaned up once the hold has ended.
//
// # Credentials after a restore
//
// Certificates, tokens and revocations come from the newest backup, whichever backup you restore.
// The restore warns if it cannot read that backup, or ignores it because it is from a restored
// cluster that the original outlived.
//
//   - To restore a snapshot with the built-in CA, copy the master's pki directory into the work
//     directory, after the restore and before the start. It must be newer than the CA's last
//     rotation. With replicas, do so for the restored one; the others start with empty directories.
//     A replica whose certificate was revoked since stops once, and certifies itself anew at its
//     next start. Without pki you need a new CA: every node joins again, and stored secrets are
//     lost.
package restore

import (
	"context"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
)

// Env describes the new master. Most fields are those of master.Config.
type Env struct {
	ClusterName  string
	Advertise    string
	Place        filestore.Store // of its own backups, or nil
	Files        filestore.Store
	LocalFiles   string
	ValueDir     string
	MemoryBudget int64
	SecretKeys   []offer.Secret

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
