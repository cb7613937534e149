package slave

import (
	"errors"
	"io/fs"
	"os"
)

// VerifyResult describes an undamaged work directory.
type VerifyResult struct {
	// Journal is the path of the journal.
	Journal string
	// Records is the number of records in it.
	Records int
	// TornBytes is the length of a last write that a crash interrupted. Nothing depended on it,
	// and the slave discards it when it starts.
	TornBytes int
}

// Verify checks the journal in a slave's work directory, as the slave does when it starts. It
// changes nothing and takes no lock, so the slave may be running.
//
// The error wraps [io/fs.ErrNotExist] if the directory has no journal. An error about damage
// names the file, the offset and the ways to recover.
func Verify(workDir string) (VerifyResult, error) {
	path := (&lockedDir{dir: workDir}).journal()
	j, err := loadJournal(path)
	return VerifyResult{Journal: path, Records: len(j.records), TornBytes: j.torn}, err
}

// CheckWorkDir returns the error with which a slave would refuse cfg.WorkDir because its journal is
// damaged, or belongs to another host name or cluster. It changes nothing, so a program can call it
// before it starts its other parts.
func CheckWorkDir(cfg Config) error {
	dir := &lockedDir{dir: cfg.WorkDir}
	j, err := loadJournal(dir.journal())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && cfg.Hostname == "" && cfg.PreferredHostname == "" {
		cfg.Hostname, err = os.Hostname()
	}
	if err != nil {
		return err
	}
	return (&Slave{cfg: cfg, workDir: dir}).checkIdentity(j.records)
}
