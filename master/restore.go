package master

import (
	"cmp"
	"context"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/master/internal/restore"
	"github.com/meros-project/meros/offer"
)

// RestoreOptions say which backup meros.Restore or meros.Copy reads; see docs/backups.md.
type RestoreOptions struct {
	// From is the place of the backups. Required for a copy. Defaults to Config.Backups.Place.
	From filestore.Store
	// Backup is the ID of the backup. Defaults to the newest.
	Backup string
	// Key decrypts it. It comes from ReadKey or ParseKey in package backup. Required.
	Key backups.Key
	// Secrets gives a copy the stored secrets, encrypted anew. A restore always has them. Defaults to false.
	Secrets bool
	// SkipDamagedFiles leaves out the files of jobs whose copies are damaged, with a warning. Jobs that
	// need them fail. Defaults to false, which refuses such a backup.
	SkipDamagedFiles bool
	// CredentialsDir receives the master's credentials, if the cluster has the built-in CA. Package
	// meros defaults it to pki in the master's directory, which is where a replica needs it.
	CredentialsDir string
	// Hosts are further names or IP addresses for the master's certificate. Defaults to none.
	Hosts []string
}

// A RestoreTarget is the first master of the cluster that Restore creates. Package meros makes one
// from its Config.
type RestoreTarget struct {
	// Copy makes it another cluster, with an identity and a CA of its own.
	Copy bool
	// Masters are the addresses that the new cluster's masters will have, as far as they are known.
	Masters []string
	// ReplicaID is the master's Raft ID if it is a replica with a secret, and otherwise empty.
	ReplicaID string
	// Begin, if not nil, is called once the backup has been verified, before anything is written.
	Begin func() error
	// Seed creates the elector's log, as raft.Seed does. It is the last step. Required.
	Seed func(ctx context.Context, index uint64, state election.Snapshot) error
}

// Restored describes a finished restore or copy.
type Restored struct {
	Backup    BackupInfo      `json:"backup"`
	ClusterID offer.ClusterID `json:"cluster_id"` // a copy has a new one
	// Credentials is the directory of the master's new credentials. It is empty without the built-in CA.
	Credentials string `json:"credentials,omitempty"`
	// Warnings are sentences that the operator should read.
	Warnings []string `json:"warnings,omitempty"`
}

// Restore creates a cluster of one master, on hold, from a backup. Most programs call meros.Restore
// or meros.Copy instead. Of cfg it uses Election, ClusterName, Advertise, Backups, Files, LocalFiles,
// ValueDir, MemoryBudget, SecretKeys, TLS, Election, and Logger, which gets the progress.
// It writes nothing until the whole backup has been verified, and may be repeated
// after an error.
func Restore(ctx context.Context, cfg Config, opts RestoreOptions, target RestoreTarget) (Restored, error) {
	name := cmp.Or(cfg.ClusterName, "meros")
	env := restore.Env{ClusterName: name, Advertise: cfg.Advertise, Place: cfg.Backups.Place,
		Files: cfg.Files, LocalFiles: cfg.LocalFiles, ValueDir: cfg.ValueDir, MemoryBudget: cfg.MemoryBudget,
		SecretKeys: cfg.SecretKeys, Log: cfg.Logger, TLS: cfg.TLS != nil, Election: cfg.Election,
		CopyID: newClusterID(name), InitialPolicy: defaultPolicyChanges()}
	env.KeepsNoCopies = cfg.Election != nil && !storesVoters(cfg.Election)
	result, err := restore.FromBackup(ctx, env, restore.Options(opts), restore.Target(target))
	return Restored(result), err
}
