package founding

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/offer"
)

// A restore builds the log in restoringDir, and renames that to restoredDir once all is written. The
// holder of the directory's lock then moves the files up: the restore, or a replica that waits there.
const (
	restoringDir = "restoring"
	restoredDir  = "restored"

	raftSnapshotsDir = "snapshots"
	raftJournalFile  = "raft.journal"
)

// A restoreDir is a master's directory as the target of a restore.
type restoreDir string

func (d restoreDir) path(names ...string) string {
	return filepath.Join(string(d), filepath.Join(names...))
}

// has also reports true if it cannot tell.
func (d restoreDir) has(names ...string) bool {
	_, err := os.Lstat(d.path(names...))
	return !errors.Is(err, fs.ErrNotExist)
}

// checkEmpty accepts what a waiting master or an unfinished restore has left, and other programs' files.
func (d restoreDir) checkEmpty() error {
	if _, err := os.ReadDir(string(d)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	identity, err := election.ReadIdentity(string(d))
	otherElector := err == nil && identity.Elector != "raft"
	remains := (d.has(raftJournalFile) || d.has(raftSnapshotsDir)) && !d.has(restoredDir)
	if d.has(raftLogFile) || remains || otherElector {
		return offer.Refuse(offer.ReasonInUse, fmt.Sprintf("%s has a master's log, and nothing was changed; "+
			"stop that master and move the directory's contents aside, or choose another directory", d))
	}
	// For a dynamic user, systemd makes the directory a link to this one. It does not start the service if both exist.
	private := restoreDir(d.path("..", "private", filepath.Base(string(d))))
	if _, err := os.Stat(private.path(raftLogFile)); err == nil {
		return offer.Refuse(offer.ReasonInUse, fmt.Sprintf("%s has a master's log, which systemd would use in place of %s, and nothing was changed; "+
			"stop that master and move %[1]s aside", private, d))
	}
	return nil
}

// begin removes what an earlier attempt has left, and marks the directory until commit.
func (d restoreDir) begin() error {
	if err := d.checkEmpty(); err != nil { // verifying the backup may have taken long
		return err
	}
	for _, name := range []string{raftSnapshotsDir, raftJournalFile, restoredDir, restoringDir} {
		if err := os.RemoveAll(d.path(name)); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(d.path(restoringDir), 0o700); err != nil {
		return err
	}
	return osfile.SyncDir(string(d))
}

func (d restoreDir) commit() error {
	if err := osfile.Rename(d.path(restoringDir), d.path(restoredDir)); err != nil {
		return err
	}
	if err := osfile.SyncDir(string(d)); err != nil {
		return err
	}
	if err := d.install(); !errors.Is(err, election.ErrFolderInUse) {
		return err
	}
	return nil
}

// install moves a committed restore into place, if there is one. It may be repeated after a crash.
func (d restoreDir) install() error {
	if !d.has(restoredDir) {
		return nil
	}
	lock, err := datadir.TryLock(string(d))
	if err != nil {
		return err
	}
	defer lock.Close()
	if d.has(restoredDir, raftLogFile) {
		if d.has(raftLogFile) {
			return fmt.Errorf("a backup was restored to %s while the master there joined a cluster; to keep that cluster, remove %s", d, d.path(restoredDir))
		}
		if err := d.moveUp(); err != nil {
			return fmt.Errorf("move the restored log into place: %w", err)
		}
	}
	return os.RemoveAll(d.path(restoredDir))
}

// moveUp moves the log last, because it marks the directory as a master's.
func (d restoreDir) moveUp() error {
	entries, err := os.ReadDir(d.path(restoredDir))
	if err != nil {
		return err
	}
	move := func(name string) error {
		if err := osfile.Rename(d.path(restoredDir, name), d.path(name)); err != nil {
			return err
		}
		return osfile.SyncDir(string(d))
	}
	for _, entry := range entries {
		if name := entry.Name(); name != raftLogFile && name != datadir.LockFile {
			if err := move(name); err != nil {
				return err
			}
		}
	}
	return move(raftLogFile)
}

// MakeNodeDir creates path and its parents so that, whatever the umask, tasks of other users can pass
// through to their sandboxes.
func MakeNodeDir(path string) error {
	err := os.Mkdir(path, 0o711)
	if errors.Is(err, fs.ErrNotExist) {
		if err = MakeNodeDir(filepath.Dir(filepath.Clean(path))); err == nil {
			err = os.Mkdir(path, 0o711)
		}
	}
	switch {
	case errors.Is(err, fs.ErrExist):
		return nil
	case err != nil:
		return err
	}
	return os.Chmod(path, 0o711)
}
