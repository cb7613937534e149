package meros

import (
	"context"

	"github.com/meros-project/meros/internal/host/founding"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/master"
)

// foundingSettings takes a Config that has its defaults.
func foundingSettings(c Config) founding.Settings {
	s := founding.Settings{
		Cluster:                c.clusterName(),
		Address:                c.address(),
		Masters:                c.Masters,
		Logger:                 c.Logger,
		NodeDir:                c.Dir,
		Elector:                c.Master.Election,
		Raft:                   c.Raft,
		Listen:                 c.Listen,
		Listener:               c.Master.Listener,
		Network:                or[transport.Network](c.Master.Network, transport.TCP()),
		Credentials:            c.Credentials,
		FormerMasters:          c.FormerMasters,
		TLSHosts:               c.TLSHosts,
		AllowUnconfinedTenants: c.AllowUnconfinedTenants,
		Backups:                c.backups(),
		RestoreKeyFile:         c.RestoreKeyFile,
		SecretFile:             c.SecretFile,
		SecretKeys:             c.Master.SecretKeys,
		Files:                  c.Master.Files,
		LocalFiles:             c.localFiles(c.Dir),
	}
	if c.isReplica() {
		s.Secrets = c.secrets
	}
	return s
}

// prepareMaster returns once the node's master may start, or an error. For a replica it completes
// the node's configuration, and the caller closes its Master.Listener.
func prepareMaster(ctx context.Context, n *Node) error {
	c := n.cfg
	if c.NoMaster {
		return nil
	}
	if err := c.checkRestoreKey(); err != nil {
		return err
	}
	start, err := founding.Prepare(ctx, foundingSettings(c), founding.Hooks{
		Waiting:      n.waitingHandler,
		MaxAnonymous: maxAnonymous,
		Restore: func(ctx context.Context, opts master.RestoreOptions) (master.Restored, error) {
			c.TLS = nil // the placeholder of withReplicaDefaults
			return restore(ctx, c, opts, master.RestoreTarget{})
		},
	})
	if err != nil {
		return err
	}
	n.cfgMu.Lock()
	defer n.cfgMu.Unlock()
	n.cfg.Raft = start.Raft
	if creds := start.Credentials; creds != nil {
		n.cfg.Credentials, n.cfg.TLS, n.cfg.TLSDomain = creds, creds.TLS(), creds.Domain()
		n.cfg.Master.Listener = start.Listener
	}
	return nil
}
