package founding

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
)

// externalLogTimeout bounds the wait for an ensemble that does not answer.
const externalLogTimeout = 30 * time.Second

// AimRestore completes opts and target, so that a restore writes this master's credentials and log.
// It refuses a master that has a log.
func (c Settings) AimRestore(ctx context.Context, opts *master.RestoreOptions, target *master.RestoreTarget) error {
	if c.hasMasterDir() {
		opts.CredentialsDir = cmp.Or(opts.CredentialsDir, filepath.Join(c.raftDir(), credentialsDir))
	}
	if c.usesRaft() {
		return c.targetDirectory(target)
	}
	return c.targetExternalLog(ctx, target)
}

func (c Settings) targetDirectory(target *master.RestoreTarget) error {
	dir := restoreDir(c.raftDir())
	seed := raft.Config{Dir: dir.path(restoringDir), Cluster: c.Cluster, NodeID: c.Raft.NodeID}
	if c.isReplica() { // its certificate's ID follows from this one, which must therefore be new
		seed.NodeID = "m-" + strings.ToLower(rand.Text()[:16])
		target.ReplicaID = seed.NodeID
	}
	target.Begin = func() error {
		if c.NodeDir != "" {
			if err := MakeNodeDir(c.NodeDir); err != nil {
				return err
			}
		}
		return dir.begin()
	}
	target.Seed = func(_ context.Context, index uint64, state election.Snapshot) error {
		if _, err := raft.Seed(seed, c.Address, index, state); err != nil {
			return err
		}
		return dir.commit()
	}
	return dir.checkEmpty()
}

func (c Settings) targetExternalLog(ctx context.Context, target *master.RestoreTarget) error {
	log, ok := c.Elector.(election.Restorable)
	if !ok {
		return offer.Refuse(offer.ReasonUnsupported, fmt.Sprintf("Config.Master.Election: %T does not implement election.Restorable; see docs/plugins.md", c.Elector))
	}
	target.Seed = log.Seed
	ctx, cancel := context.WithTimeout(ctx, externalLogTimeout)
	defer cancel()
	found, err := log.HasCluster(ctx)
	if found {
		return offer.Refuse(offer.ReasonInUse, "the elector's log holds a cluster; give the masters an empty path or database")
	}
	return err
}
