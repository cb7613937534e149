package founding

import (
	"cmp"
	"log/slog"
	"net"
	"path/filepath"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
)

// Settings describe a node's master. They are validated, and have their defaults. A field without a
// comment is that of meros.Config or master.Config.
type Settings struct {
	Cluster string
	Address string // as advertised
	Masters []string
	Logger  *slog.Logger

	NodeDir string           // meros.Config.Dir; empty for a temporary one, or with Raft.Dir alone
	Elector election.Elector // nil for Raft
	Raft    raft.Config

	Listen      string
	Listener    net.Listener
	Network     transport.Network
	Credentials *pki.Credentials

	// Secrets reads the replicas' secrets. It is nil unless the node is a replica.
	Secrets                func() ([]string, error)
	FormerMasters          []string
	TLSHosts               []string
	AllowUnconfinedTenants bool

	Backups        master.Backups
	RestoreKeyFile string

	// These only complete the command that a waiting master prints.
	SecretFile string
	SecretKeys []offer.Secret
	Files      filestore.Store
	LocalFiles string
}

// securedFile is an empty file. It exists while the cluster's policy would refuse this node without
// its credentials. The policy itself is known only once the master runs.
const securedFile = "secured"

// SecuredPath is where securedFile is kept. A replica may have only Raft.Dir, as with meros master.
func (c Settings) SecuredPath() string {
	return filepath.Join(cmp.Or(c.NodeDir, c.Raft.Dir), securedFile)
}

func (c Settings) raftDir() string { return cmp.Or(c.Raft.Dir, filepath.Join(c.NodeDir, "master")) }

func (c Settings) hasMasterDir() bool { return c.NodeDir != "" || c.Raft.Dir != "" }

func (c Settings) usesRaft() bool { return c.Elector == nil }

func (c Settings) isReplica() bool { return c.Secrets != nil }
