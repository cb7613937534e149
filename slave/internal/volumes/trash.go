package volumes

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/dirtree"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/storage/integrity"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// An entryRecord says what an entry of the trash was. It is a stored format.
type entryRecord struct {
	Volume string            `json:"volume"`
	Role   string            `json:"role"`
	Path   string            `json:"path"`
	Size   resource.Scalar   `json:"size_mib"`
	Labels map[string]string `json:"labels,omitempty"`
	Reason string            `json:"reason"` // "deleted" or "replaced"; "unknown" if the record is lost
	Time   time.Time         `json:"time"`

	// Pending is set until the exchange with the volume is known to have happened.
	Pending replacement `json:"pending,omitzero"`
}

// An entry is the former content of a volume. Its directory has the record and the data.
type entry struct {
	entryRecord
	dir string
	// copied is set once the data have been sent elsewhere, where they may have changed since.
	copied atomic.Bool

	// The trash's mutex guards the rest.
	use     *entryUse // nil until it is measured
	readers map[*volumeCopy]func()
}

type entryUse struct {
	bytes, files int64
	// measured is the part of bytes that was found on the disk. The rest is a guess from the declared size.
	measured int64
}

func (e *entry) id() string         { return filepath.Base(e.dir) }
func (e *entry) data() string       { return filepath.Join(e.dir, "data") }
func (e *entry) recordFile() string { return filepath.Join(e.dir, "entry.json") }
func (e *entry) copiedFile() string { return filepath.Join(e.dir, "copied") }

// markCopied stores the mark as an empty file, which needs no block of a full disk.
func (e *entry) markCopied() error {
	e.copied.Store(true)
	return osfile.Replace(e.copiedFile(), osfile.ReplaceOptions{Unique: true}, osfile.Content(nil))
}

func (e *entry) encode() []byte {
	doc, _ := json.Marshal(e.entryRecord) // a record that is left empty counts as lost
	return integrity.SealJSON(doc)
}

func (e *entry) storeDurably() error {
	return osfile.Replace(e.recordFile(), osfile.ReplaceOptions{}, func(f *os.File) error {
		_, err := f.Write(e.encode())
		return err
	})
}

func (e *entry) flushRecord() error {
	f, err := os.Open(e.recordFile())
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// A trash indexes the entries on disk. Only the goroutine that has taken an entry out of the index
// may change its record or its data.
type trash struct {
	mu      sync.Mutex
	entries map[string]*entry
	added   chan struct{}
}

func (t *trash) add(e *entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.entries[e.id()] = e
	select {
	case t.added <- struct{}{}:
	default:
	}
}

// take removes an entry from the index and aborts its readers. It reports false if the entry is gone.
func (t *trash) take(e *entry) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.entries[e.id()] == nil {
		return false
	}
	delete(t.entries, e.id())
	for _, abort := range e.readers {
		abort()
	}
	return true
}

// matching returns the entries that pass a test, oldest first. The test runs under the mutex.
func (t *trash) matching(test func(*entry) bool) []*entry {
	t.mu.Lock()
	found := slices.DeleteFunc(slices.Collect(maps.Values(t.entries)), func(e *entry) bool { return !test(e) })
	t.mu.Unlock()
	slices.SortFunc(found, func(a, b *entry) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.dir, b.dir)) })
	return found
}

func (s *Set) trashDir() string { return filepath.Join(s.env.WorkDir(), "volumes", "trash") }

// newEntry creates the empty directory of an entry.
func (s *Set) newEntry(r *resource.Resource, reason string) (*entry, error) {
	var id [8]byte
	rand.Read(id[:])
	e := &entry{dir: filepath.Join(s.trashDir(), fmt.Sprintf("trash-%x", id))}
	e.entryRecord = entryRecord{Volume: r.Volume.ID, Role: r.Role(), Path: r.Volume.ContainerPath, Size: r.Scalar,
		Labels: map[string]string{}, Reason: reason, Time: s.env.Now().UTC()}
	for _, reservation := range r.Reservations {
		for _, label := range reservation.Labels {
			e.Labels[label.Key] = label.Value
		}
	}
	return e, os.MkdirAll(e.dir, 0o700)
}

// worthKeeping reports whether a directory belongs in the trash. An unreadable one does.
func (s *Set) worthKeeping(dir string) bool {
	empty, _ := isEmptyVolume(dir)
	return s.env.Keep > 0 && !empty
}

// moveToTrash keeps the content of a destroyed volume. It runs on the slave's loop, so it leaves the
// flush to SweepTrash: data without a record can still be recovered.
func (s *Set) moveToTrash(r *resource.Resource, dir string) error {
	e, err := s.newEntry(r, "deleted")
	if err != nil {
		s.recordLoss(e.Time)
		return err
	}
	if err := os.WriteFile(e.recordFile(), e.encode(), 0o600); err != nil {
		s.env.Log.Warn("failed to write the record of a trash entry", "entry", e.id(), "err", err)
	}
	if err := workdir.MoveDir(dir, e.data()); err != nil {
		s.recordLoss(e.Time)
		s.removeEntry(e)
		return err
	}
	s.keepEntry(e)
	return nil
}

func (s *Set) keepEntry(e *entry) {
	s.trash.add(e)
	s.env.Log.Info("moved a volume's data to the trash", "entry", e.id(), "volume", e.Volume, "role", e.Role, "reason", e.Reason)
}

// removeEntry hands the directory of an entry that is not in the index to the collector.
func (s *Set) removeEntry(e *entry) {
	err := s.discard(e.dir)
	if workdir.IsDiskFull(err) { // even a rename can need a block
		_ = os.Remove(e.recordFile()) // first, so that a part of the data is never taken for the volume
		err = errors.Join(dirtree.Empty(context.Background(), e.dir), os.Remove(e.dir))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.env.Log.Error("failed to remove a trash entry; it returns when the slave restarts", "entry", e.id(), "err", err)
	}
	s.env.Collect()
}

// loadTrash indexes the entries of earlier runs.
func (s *Set) loadTrash() {
	s.loadLoss()

	dirs, err := os.ReadDir(s.trashDir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.env.Log.Error("failed to read the trash; its entries stay on disk", "err", err)
	}

	var found []*entry
	for _, dir := range dirs {
		if info, err := dir.Info(); err == nil && info.IsDir() {
			e := s.readEntry(info)
			if s.awaitsExchange(e) {
				s.undoReplacement(e)
			}
			found = append(found, e)
		}
	}

	for _, e := range found {
		if empty, _ := isEmptyVolume(e.data()); empty {
			s.removeEntry(e)
		} else {
			s.trash.add(e)
		}
	}
}

func (s *Set) readEntry(dir fs.FileInfo) *entry {
	e := &entry{dir: filepath.Join(s.trashDir(), dir.Name())}
	_, err := os.Lstat(e.copiedFile())
	e.copied.Store(err == nil)

	doc, err := os.ReadFile(e.recordFile())
	if err == nil {
		doc, _, err = integrity.UnsealJSON(e.recordFile(), doc)
	}
	if err == nil {
		err = json.Unmarshal(doc, &e.entryRecord)
	}
	if err != nil || e.Time.IsZero() {
		s.env.Log.Warn("failed to read the record of a trash entry; keeping its data", "entry", e.id(), "err", err)
		e.entryRecord = entryRecord{Reason: "unknown", Time: dir.ModTime().UTC()}
	}
	return e
}
