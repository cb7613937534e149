package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/offer/resource"
)

// A ReservationBackup lets dynamic reservations and persistent volumes outlive the journal. It keeps
// the slave's ID too, because frameworks look for a volume on the slave that they created it on.
//
// The file is a journal with one Registered record, whose resources are the current total. It exists
// only while the slave has such a reservation or a volume.
type ReservationBackup struct {
	Path string
	Log  *slog.Logger

	registered slavecore.Registered // zero before the first registration
	total      resource.Resources   // after the last operation; nil before the first
}

// Restore puts the backup in front of a journal that has no registration.
func (b *ReservationBackup) Restore(journal []slavecore.Record) (_ []slavecore.Record, restored bool, _ error) {
	if slices.ContainsFunc(journal, isRegistration) {
		return journal, false, nil
	}
	file, err := os.ReadFile(b.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return journal, false, nil
	}
	if err != nil {
		return nil, false, fmt.Errorf("slave: %w", err)
	}
	saved, _, err := readJournal(file)
	if err != nil || len(saved) != 1 || !isRegistration(saved[0]) {
		return nil, false, fmt.Errorf("slave: the journal is lost, and %s is damaged (restore one of them, or remove that file to start "+
			"as a new slave; the volumes' data stay in the directory volumes/roles)", b.Path)
	}
	was := saved[0].(*slavecore.Registered).Slave
	b.Log.Warn("the journal is lost; recovering the slave's ID, reservations and volumes. To start as a new slave, remove the directory",
		"slave", was.ID, "volumes", len(was.Resources.Volumes()), "directory", filepath.Dir(b.Path))
	return append(saved, journal...), true, nil
}

func isRegistration(r slavecore.Record) bool { return r.RecordKind() == slavecore.RecordRegistered }

// Update follows records that are in the journal. A failure is only logged: the journal has the
// change, and the next operation or start tries again.
func (b *ReservationBackup) Update(records []slavecore.Record) {
	changed := false
	for _, r := range records {
		switch r := r.(type) {
		case *slavecore.Registered:
			b.registered, changed = *r, true
		case *slavecore.Resources:
			b.total, changed = r.Total, true
		}
	}
	if !changed || b.registered.Slave.ID == "" {
		return
	}
	if err := b.write(); err != nil {
		b.Log.Warn("failed to back up reservations and volumes", "file", b.Path, "err", err)
	}
}

func (b *ReservationBackup) write() error {
	r := b.registered
	if b.total != nil {
		r.Slave.Resources = b.total
	}
	if !slices.ContainsFunc(r.Slave.Resources, madeAtRunTime) {
		if err := os.Remove(b.Path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	file, _, err := appendBlock([]byte(journalMagic), int64(len(journalMagic)), []slavecore.Record{&r})
	if err != nil {
		return err
	}
	if old, _ := os.ReadFile(b.Path); bytes.Equal(old, file) {
		return nil
	}
	return datadir.WriteFile(b.Path, file)
}

// madeAtRunTime reports whether the slave's configuration alone would not bring r back.
func madeAtRunTime(r resource.Resource) bool {
	return r.Volume != nil || slices.ContainsFunc(r.Reservations, func(v resource.Reservation) bool { return v.Type == resource.Dynamic })
}
