package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/storage/boltfile"
	"github.com/meros-project/meros/internal/storage/integrity"
	"github.com/meros-project/meros/offer"
)

// A File is a store in a file, which one process at a time can have open. All entries are in memory too.
type File struct {
	*local
	db        *boltfile.DB
	end       error                             // of closing it
	framework offer.FrameworkID                 // whose state it had when it was opened
	session   atomic.Pointer[framework.Session] // whose state it has; nil before there is one
}

// ErrDamaged is wrapped by the error of Open for a file that does not hold what was last committed.
// Wrap it in the error that ends a scheduler which cannot decode an entry: a node with a master then
// stays up and unready, and reports the problem "framework-failed".
var ErrDamaged = integrity.ErrDamaged

const (
	fileFormat    = "meros framework store 1"
	entriesBucket = "entries"
	metaBucket    = "meta"
)

var (
	formatKey    = []byte("format")
	revisionKey  = []byte("revision")
	frameworkKey = []byte("framework")
)

// Open opens the store in the file at path. A missing file is created; its directory must exist.
// Open waits one second for another process to close the file. It verifies the whole file and
// refuses a damaged or empty one with an error that wraps ErrDamaged. After a disk error every call
// fails until the file is opened again. The caller must close the store.
func Open(path string) (*File, error) {
	db, err := boltfile.Open(path, entriesBucket, metaBucket)
	if err != nil {
		return nil, openError(path, err)
	}
	f := &File{local: newLocal(), db: db}
	f.save = f.write
	if err = db.View(f.load); err == nil {
		err = db.Update(func(tx *boltfile.Tx) error { return tx.Put(metaBucket, formatKey, []byte(fileFormat)) })
	}
	if err != nil {
		return nil, errors.Join(openError(path, err), db.Close())
	}
	return f, nil
}

// Verify checks the store file at path as Open does, without changing it, and returns the number of
// its keys. No process may have the store open.
func Verify(path string) (keys int, err error) {
	db, err := boltfile.OpenReadOnly(path, entriesBucket, metaBucket)
	if err != nil {
		return 0, openError(path, err)
	}
	defer db.Close()
	f := &File{local: newLocal(), db: db}
	if err := db.View(f.load); err != nil {
		return 0, openError(path, err)
	}
	f.table.Scan("", "", func(Entry) bool { keys++; return true })
	return keys, nil
}

func openError(path string, err error) error {
	if errors.Is(err, ErrDamaged) {
		return fmt.Errorf("store: open %s: %w; restore the file from a backup, or remove it to start with an empty store", path, err)
	}
	return fmt.Errorf("store: open %s: %w", path, err)
}

// Close waits for earlier calls to complete and closes the store. Later calls fail with ErrClosed. A
// callback must not call it.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.working {
		f.idle.Wait()
	}
	if !f.closed {
		f.closed, f.end = true, f.db.Close()
	}
	return f.end
}

// bind has every commit from now on write down whose state it is. So whatever a framework has recorded before it launched it, it finds again.
func (f *File) bind(s *framework.Session) { f.session.Store(s) }

// owner is the framework whose state it has; empty before it was subscribed for the first time.
func (f *File) owner() offer.FrameworkID {
	if s := f.session.Load(); s != nil && s.ID() != "" {
		return s.ID()
	}
	return f.framework
}

// load reads every entry. On disk an entry is its checksum, its revision and its value.
func (f *File) load(tx *boltfile.Tx) error {
	if format := tx.Get(metaBucket, formatKey); string(format) != fileFormat {
		if key, _ := tx.Seek(metaBucket, nil); key != nil { // otherwise the file is new
			return fmt.Errorf("its format is %.40q, must be %q", format, fileFormat)
		}
	}
	f.framework = offer.FrameworkID(tx.Get(metaBucket, frameworkKey))
	if b := tx.Get(metaBucket, revisionKey); len(b) == 8 {
		f.table.Resume(binary.BigEndian.Uint64(b))
	}
	return tx.ForEach(entriesBucket, func(k, v []byte) error {
		if len(v) < 12 || integrity.Checksum(k, v[4:]) != binary.BigEndian.Uint32(v) {
			return fmt.Errorf("key %.80q is %w: its checksum does not match", k, ErrDamaged)
		}
		e := Entry{Key: string(k), Revision: binary.BigEndian.Uint64(v[4:]), Value: append([]byte(nil), v[12:]...)}
		if last := f.table.Revision(); e.Revision == 0 || e.Revision > last {
			return fmt.Errorf("key %.80q is %w: its revision is %d, the file's %d", k, ErrDamaged, e.Revision, last)
		}
		f.table.Load(e)
		return nil
	})
}

func (f *File) write(batch []written) error {
	err := f.db.Update(func(tx *boltfile.Tx) error {
		for _, w := range batch {
			for i := range w.changes {
				if err := writeChange(tx, &w.changes[i], w.revision); err != nil {
					return err
				}
			}
		}
		if id := f.owner(); id != "" {
			if err := tx.Put(metaBucket, frameworkKey, []byte(id)); err != nil {
				return err
			}
		}
		return tx.Put(metaBucket, revisionKey, binary.BigEndian.AppendUint64(nil, batch[len(batch)-1].revision))
	})
	if err != nil {
		return fmt.Errorf("store: write %s: %w", f.db.Path(), err)
	}
	return nil
}

func writeChange(tx *boltfile.Tx, c *Change, revision uint64) error {
	key := []byte(c.Key)
	if c.Delete {
		return tx.Delete(entriesBucket, key)
	}
	v := make([]byte, 12, 12+len(c.Value))
	binary.BigEndian.PutUint64(v[4:], revision)
	v = append(v, c.Value...)
	binary.BigEndian.PutUint32(v, integrity.Checksum(key, v[4:]))
	return tx.Put(entriesBucket, key, v)
}
