package volumes

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
)

// A trashLoss dates the newest data that the slave has deleted and does not keep, so that older
// entries are not taken for a volume's last content.
type trashLoss struct {
	mu     sync.Mutex
	until  time.Time // zero or the Unix epoch if nothing is lost
	stored bool      // the marker has that time
}

// lossMarker is an empty file whose modification time is trashLoss.until. Changing that needs no
// block of a full disk. It is a stored format.
func (s *Set) lossMarker() string {
	return filepath.Join(s.env.WorkDir(), "volumes", "trash-lost-until")
}

// trashLostUntil returns the time since which the trash has all data that were deleted.
func (s *Set) trashLostUntil() time.Time {
	if s.env.Keep == 0 {
		return s.env.Now().UTC()
	}
	s.loss.mu.Lock()
	defer s.loss.mu.Unlock()
	return s.loss.until
}

func (s *Set) loadLoss() {
	s.loss.mu.Lock()
	defer s.loss.mu.Unlock()
	if marker, err := os.Stat(s.lossMarker()); err == nil {
		s.loss.until = marker.ModTime().UTC()
		s.loss.stored = true
		return
	}

	// An earlier release left no marker. Entries may have expired, each time changing the directory.
	if dir, err := os.Stat(s.trashDir()); err == nil {
		s.loss.until = s.env.Now().Add(-s.env.Keep).UTC()
		if dir.ModTime().Before(s.loss.until) {
			s.loss.until = dir.ModTime().UTC()
		}
	}
}

// recordErasure is called before a volume's content is erased without a stay in the trash.
func (s *Set) recordErasure(dir string) {
	if empty, _ := isEmptyVolume(dir); !empty {
		s.recordLoss(s.env.Now().UTC())
	}
}

// recordLoss is called before data are lost, with the time at which they were deleted.
func (s *Set) recordLoss(deleted time.Time) {
	s.loss.mu.Lock()
	defer s.loss.mu.Unlock()
	if deleted.After(s.loss.until) {
		s.loss.until = deleted
		s.loss.stored = false
	}
	if s.loss.stored {
		return
	}

	if err := touchDurably(s.lossMarker(), s.loss.until); err != nil {
		s.env.Log.Warn("failed to record what the trash has lost; a restart will forget it", "err", err)
		return
	}
	s.loss.stored = true
}

// touchDurably creates a file if it is missing, and sets its times.
func touchDurably(path string, at time.Time) error {
	if at.IsZero() { // which Chtimes would ignore
		at = time.Unix(0, 0)
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(os.Chtimes(path, at, at), f.Sync(), f.Close(), osfile.SyncDir(filepath.Dir(path)))
}
