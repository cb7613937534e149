package raft

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/internal/storage/integrity"
)

// refillSuffix matches the end of an id that Refill made.
const refillSuffix = `\.refill-[0-9a-f]{8}$`

func isRefilled(id string) bool { return regexp.MustCompile(refillSuffix).MatchString(id) }

// nodeID returns the id that the directory must have: cfg.NodeID, or what Refill has made of it.
func nodeID(cfg Config) string {
	if id, err := election.ReadIdentity(cfg.Dir); err == nil && cfg.NodeID != "" {
		if regexp.MustCompile(refillSuffix).ReplaceAllString(id.Node, "") == cfg.NodeID {
			return id.Node
		}
	}
	return cfg.NodeID
}

// Refill prepares a damaged data directory to be filled from the other masters. The master at
// address must not be running.
//
// A master that has lost entries or a vote must not vote again under its old id: it could help to
// elect a leader that lacks committed entries. Refill therefore makes a new id, cfg.NodeID (or one
// derived from address) with a random suffix, and calls replace. That must, on the leader, Remove
// the old member and AddNonVoter the new one. If it fails, the directory is unchanged.
//
// Refill then moves the files to a subdirectory, whose path it returns. Run the master with its
// usual Config: it receives the state from the leader and never founds a cluster. Add gives it a
// vote once it has caught up. If Refill is interrupted, the directory is still damaged and Refill
// can be repeated. Of cfg, only Dir, NodeID and Cluster are used.
func Refill(cfg Config, address string, replace func(self election.Peer) error) (aside string, err error) {
	if err := errors.Join(cfg.Validate(), checkAddress("address", address)); err != nil {
		return "", err
	}
	cfg = cfg.withDefaults()
	if cfg.NodeID == "" {
		cfg.NodeID = datadir.DeriveID(address)
	}
	var suffix [4]byte
	_, _ = rand.Read(suffix[:]) // never fails
	self := election.Identity{
		Elector: "raft", Cluster: cfg.Cluster, Node: fmt.Sprintf("%s.refill-%x", cfg.NodeID, suffix), Created: time.Now().UTC().Truncate(time.Second),
	}
	identity, err := integrity.MarshalJSON(self)
	if err = errors.Join(err, checkName("the new id", self.Node)); err != nil {
		return "", err
	}
	lock, err := datadir.TryLock(cfg.Dir)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if old, err := election.ReadIdentity(cfg.Dir); err == nil && (old.Elector != self.Elector || old.Cluster != self.Cluster) {
		return "", fmt.Errorf("%w: %s belongs to the elector %q of cluster %q", election.ErrFolderForeign, cfg.Dir, old.Elector, old.Cluster)
	}
	if err := replace(election.Peer{ID: self.Node, Address: address}); err != nil {
		return "", err
	}
	if aside, err = moveAside(cfg.Dir); err != nil {
		return "", fmt.Errorf("raft: refill: %w", err)
	}
	return aside, datadir.WriteFile(filepath.Join(cfg.Dir, datadir.IdentityFile), identity)
}

// moveAside moves the elector's files to a new subdirectory. It first makes the identity invalid,
// so that no master ever starts on some of the files.
func moveAside(dir string) (string, error) {
	aside, err := os.MkdirTemp(dir, "damaged-"+time.Now().UTC().Format("20060102T150405")+"-")
	if err != nil {
		return "", err
	}
	if old, err := os.ReadFile(filepath.Join(dir, datadir.IdentityFile)); err == nil {
		if err := datadir.WriteFile(filepath.Join(aside, datadir.IdentityFile), old); err != nil {
			return "", err
		}
	}
	if err := datadir.WriteFile(filepath.Join(dir, datadir.IdentityFile), []byte("A refill was interrupted. Repeat it.\n")); err != nil {
		return "", err
	}
	for _, name := range []string{logFile, journalFile, snapshotsDir, guardFile, proposalFile, expelledFile, lossFile, emptiedFile} {
		if err := osfile.Rename(filepath.Join(dir, name), filepath.Join(aside, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	return aside, osfile.SyncDir(dir)
}
