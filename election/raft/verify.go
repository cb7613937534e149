package raft

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/storage/boltfile"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/internal/storage/integrity"
)

// Verified describes a data directory in which Verify found no damage.
type Verified struct {
	Node      string // the master's id
	Term      uint64 // its current term
	LastIndex uint64 // of its last entry, committed or not
	Snapshots int
	// Legacy is true if a release without checksums wrote the log last, or a crash came between a write
	// and its checksum. Then the structure of the log was checked, but a changed byte inside an entry
	// may have gone unnoticed.
	Legacy bool
}

// Verify checks every file in the data directory of a master that is not running, and changes none
// of them. A write that a crash tore was never acknowledged and is not an error. The error wraps
// election.ErrDamaged and names the file if one is damaged, ErrRolledBack if the log is older than
// the rest of the directory, and fs.ErrNotExist if dir is not a data directory.
func Verify(dir string) (v Verified, err error) {
	if err := errors.Join(checkSeedComplete(dir), checkFiles(dir, false)); err != nil {
		return v, err
	}
	id, err := election.ReadIdentity(dir)
	if err != nil {
		return v, err
	}
	if id.Elector != "raft" {
		return v, fmt.Errorf("%w: %s belongs to the elector %q", election.ErrFolderForeign, dir, id.Elector)
	}
	v.Node = id.Node
	db, err := boltfile.OpenReadOnly(filepath.Join(dir, logFile), logsBucket, stableBucket)
	switch {
	case errors.Is(err, boltfile.ErrLocked):
		return v, fmt.Errorf("%w: %w", election.ErrFolderInUse, err)
	case err == nil:
		defer db.Close() // its lock keeps a master from starting meanwhile
	case !errors.Is(err, fs.ErrNotExist):
		return v, fmt.Errorf("raft: %w", err)
	}
	snaps, err := verifySnapshots(dir)
	if err != nil {
		return v, err
	}
	v.Snapshots = len(snaps)
	if v.Snapshots > 0 {
		v.LastIndex = snaps[0].index
	}
	if db != nil {
		if err := v.readLog(dir, db); err != nil {
			return v, err
		}
	}
	g, guardErr := openGuard(dir)
	_, proposalErr := loadProposal(dir)
	_, expelledErr := loadExpelled(dir)
	if err := errors.Join(guardErr, proposalErr, expelledErr); err != nil {
		return v, err
	}
	_, err = g.checkOwn(position{Term: v.Term, Index: v.LastIndex}, false)
	return v, err
}

// readLog verifies the journal and its fit with raft.db. v.LastIndex is that of the newest snapshot
// on entry.
func (v *Verified) readLog(dir string, db *boltfile.DB) error {
	stored, err := takeInventory(db)
	if err != nil {
		return fmt.Errorf("raft: %w", err)
	}
	_, journaled, err := readJournal(filepath.Join(dir, journalFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("raft: %w", err)
	}
	if v.Term, err = parseUint64(filepath.Join(dir, logFile), stored.values[keyTerm]); err != nil {
		return fmt.Errorf("raft: %w", err)
	}
	for _, l := range journaled {
		stored.add(l)
	}
	snapshot := v.LastIndex
	for index := range stored.entries {
		v.LastIndex = max(v.LastIndex, index)
	}
	v.Legacy = !stored.sealed
	return checkCoverage(dir, snapshot, v.LastIndex, stored.has)
}

// checkFiles reports a missing file. A new directory gets its identity, raft.db and the journal in
// this order, and a term only after all three, so no crash leaves a later one without an earlier
// one. With acceptLoss, the log's files may be missing.
func checkFiles(dir string, acceptLoss bool) error {
	missing := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return errors.Is(err, fs.ErrNotExist)
	}
	damaged := func(name string) error { return integrity.Damaged(filepath.Join(dir, name), "it is missing") }
	switch {
	case missing(datadir.IdentityFile) && !missing(logFile):
		return fmt.Errorf("raft: %w", damaged(datadir.IdentityFile))
	case acceptLoss:
	case missing(logFile) && !missing(journalFile):
		return fmt.Errorf("%w: %w", ErrRolledBack, damaged(logFile))
	case missing(journalFile) && hasTerm(dir):
		return fmt.Errorf("%w: %w", ErrRolledBack, damaged(journalFile))
	}
	return nil
}

// hasTerm reports whether raft.db can be read and holds a term.
func hasTerm(dir string) bool {
	stored, err := readInventory(filepath.Join(dir, logFile))
	return err == nil && stored.values[keyTerm] != nil
}

// checkCoverage makes sure that the log has every entry from the newest snapshot up to last.
func checkCoverage(dir string, snapshot, last uint64, has func(index uint64) bool) error {
	for index := snapshot + 1; index <= last; index++ {
		if !has(index) {
			return fmt.Errorf("raft: %w", integrity.Damaged(filepath.Join(dir, logFile),
				"entry %d is missing, and no snapshot in %s covers it", index, filepath.Join(dir, snapshotsDir)))
		}
	}
	return nil
}
