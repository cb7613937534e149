package raft

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"

	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/storage/datadir"
)

// seedingFile exists in a data directory while Seed fills it.
const seedingFile = "seeding"

// securedFile marks a state that has a certificate authority. Package meros reads it, so that a replica
// without credentials does not create another one.
const securedFile = "secured"

// Seed creates a cluster of one master in cfg.Dir, which must be empty or missing. Its state is
// snap, at the positive log index index. Run the master at address; its id is cfg.NodeID, or one
// derived from address. Of cfg, only Dir, NodeID and Cluster are used. After an error or a crash,
// empty the directory.
func Seed(cfg Config, address string, index uint64, snap election.Snapshot) (election.Peer, error) {
	if cfg.NodeID == "" {
		cfg.NodeID = datadir.DeriveID(address)
	}
	self := election.Peer{ID: cfg.NodeID, Address: address}
	if err := errors.Join(cfg.Validate(), checkAddress("address", address)); err != nil {
		return self, err
	}
	if index == 0 {
		return self, errors.New("raft: seed: the index is 0, it must be positive")
	}
	cfg = cfg.withDefaults()
	entries, err := os.ReadDir(cfg.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return self, fmt.Errorf("raft: seed: %w", err)
	}
	if len(entries) > 0 {
		return self, fmt.Errorf("raft: seed: directory %s is not empty: it has %s", cfg.Dir, entries[0].Name())
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return self, fmt.Errorf("raft: seed: %w", err)
	}
	marker := filepath.Join(cfg.Dir, seedingFile)
	if err := datadir.WriteFile(marker, nil); err != nil {
		return self, err
	}
	dataDir, err := election.OpenFolder(cfg.Dir, election.Identity{Elector: "raft", Cluster: cfg.Cluster, Node: cfg.NodeID})
	if err != nil {
		return self, err
	}
	if err := errors.Join(writeSeed(dataDir.Dir, self, index, snap), dataDir.Close()); err != nil {
		return self, fmt.Errorf("raft: seed: %w", err)
	}
	if state, ok := snap.(interface{ HasAuthority() bool }); ok && state.HasAuthority() {
		if err := datadir.WriteFile(filepath.Join(cfg.Dir, securedFile), nil); err != nil {
			return self, err
		}
	}
	if err := os.Remove(marker); err != nil {
		return self, err
	}
	return self, osfile.SyncDir(cfg.Dir)
}

// checkSeedComplete refuses a data directory in which Seed was interrupted.
func checkSeedComplete(dir string) error {
	_, err := os.Lstat(filepath.Join(dir, seedingFile))
	switch {
	case err == nil:
		return fmt.Errorf("raft: the restore into %s was interrupted: empty the directory and restore again", dir)
	case !errors.Is(err, fs.ErrNotExist): // do not advise emptying it: it may hold the only log
		return fmt.Errorf("raft: %w", err)
	}
	return nil
}

// writeSeed writes the state as a snapshot of the library, and stores the snapshot's term.
//
// The term is random and far above any that elections reach. The state has the identity of the
// cluster that it was saved from, whose masters may still have their directories. They refuse the
// jump by Config.MaxTermJump, as do other clusters seeded from the same state. Entries of different
// clusters therefore never have the same term and index.
func writeSeed(dir string, self election.Peer, index uint64, snap election.Snapshot) error {
	logger := newHCLogger(slog.New(slog.DiscardHandler))
	snaps, err := openSnapshots(dir, logger, func(error) {})
	if err != nil {
		return err
	}
	alone := hraft.Configuration{Servers: []hraft.Server{{Suffrage: hraft.Voter, ID: hraft.ServerID(self.ID), Address: hraft.ServerAddress(self.Address)}}}
	_, transport := hraft.NewInmemTransport(hraft.ServerAddress(self.Address)) // encodes nothing but the address
	term := 1<<32 + rand.Uint64N(1<<46)
	sink, err := snaps.Create(1, index, term, alone, 1, transport)
	if err != nil {
		return err
	}
	if err := (fsmSnapshot{s: snap}).Persist(sink); err != nil {
		return err
	}
	store, err := openStore(filepath.Join(dir, logFile))
	if err != nil {
		return err
	}
	return errors.Join(store.SetUint64([]byte(keyTerm), term), store.Close())
}
