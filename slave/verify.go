package slave

import (
	"errors"
	"io/fs"
	"time"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/slave/internal/journal"
	"github.com/meros-project/meros/slave/internal/workdir"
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
	path := (&workdir.Dir{Path: workDir}).Journal()
	j, err := journal.Load(path)
	return VerifyResult{Journal: path, Records: len(j.Records), TornBytes: j.TornBytes}, err
}

// CheckWorkDir returns the error with which a slave would refuse cfg.WorkDir because its journal is
// damaged, belongs to another host name or cluster, or has tasks or reservations that no longer fit
// the resources. It changes nothing, so a program can call it before it starts its other parts.
func CheckWorkDir(cfg Config) error {
	cfg.Logger = nil // the start logs the same warnings
	s := &Slave{cfg: cfg.withDefaults(), workDir: &workdir.Dir{Path: cfg.WorkDir}}
	j, err := journal.Load(s.workDir.Journal())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	backup := &journal.ReservationBackup{Path: s.workDir.Reservations(), Log: s.cfg.Logger}
	records, _, err := backup.Restore(j.Records)
	if err != nil || len(records) == 0 {
		return err
	}
	s.sizing = newSizing(s.cfg)
	if err = s.cfg.fillHostDefaults(); err != nil {
		return err
	}
	if err := s.checkIdentity(records); err != nil {
		return err
	}
	s.cfg.Resources, _ = s.sizing.fit(s.cfg.Resources, journaledTotal(records))
	core, err := s.coreConfig()
	if err != nil {
		return err
	}
	_, err = slavecore.New(time.Now(), core, records)
	return err
}
