package boltfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/meros-project/meros/internal/integrity"
)

const (
	shrinkAbove = 1 << 20 // smaller files are left alone
	shrinkRatio = 4       // of the file's size to the part in use
	shrinkBatch = 1 << 20 // bytes copied in one transaction
)

// Shrink rewrites the file if most of it is unused: bbolt reuses pages but never gives one back.
// Writers wait meanwhile. An error means that the database must not be used any more. Failing to
// make the copy, on a full disk for example, is no error: the file stays as it is.
func (db *DB) Shrink() error {
	db.writing.Lock()
	defer db.writing.Unlock()
	tmp := db.path + ".new"
	if err := os.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) { // left by a crash
		return nil
	}
	if wasteful, err := db.wasteful(); err != nil || !wasteful {
		return err
	}
	dir, err := os.Open(filepath.Dir(db.path)) // now, while running out of descriptors is harmless
	if err != nil {
		return nil
	}
	defer dir.Close()
	smaller, err := db.copyTo(tmp)
	if err != nil {
		_ = os.Remove(tmp)
		if errors.Is(err, integrity.ErrDamaged) {
			return err
		}
		return nil
	}
	if err = os.Rename(tmp, db.path); err == nil {
		err = dir.Sync()
	}
	if err != nil {
		return errors.Join(fmt.Errorf("shrink %s: %w", db.path, err), smaller.Close())
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	old := db.bolt
	db.bolt, db.file = smaller.bolt, smaller.file
	return old.Close()
}

func (db *DB) wasteful() (is bool, err error) {
	info, err := db.file.Stat()
	if err != nil || info.Size() < shrinkAbove {
		return false, err
	}
	err = db.View(func(tx *Tx) error {
		stats := db.bolt.Stats()
		free := int64(stats.FreePageN+stats.PendingPageN) * int64(db.bolt.Info().PageSize)
		is = (tx.bolt.Size()-free)*shrinkRatio <= info.Size()
		return nil
	})
	return is, err
}

// copyTo returns an open, durable copy. It compares digests, or damage would get a valid one.
func (db *DB) copyTo(path string) (*DB, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	to := &DB{path: db.path, buckets: db.buckets}
	if err := to.attach(f, false); err != nil {
		return nil, err
	}
	to.bolt.NoSync = true
	for _, bucket := range db.buckets {
		if err == nil {
			err = db.View(func(from *Tx) error { return to.copyBucket(from, bucket) })
		}
	}
	to.bolt.NoSync = false
	if err == nil && to.digest != db.digest {
		err = integrity.Damaged(db.path, "its checksum does not match its content")
	}
	if err == nil {
		err = to.bolt.Sync()
	}
	if err != nil {
		return nil, errors.Join(err, to.Close())
	}
	return to, nil
}

func (db *DB) copyBucket(from *Tx, bucket string) error {
	cursor := from.bolt.Bucket([]byte(bucket)).Cursor()
	key, value := cursor.First()
	for more := true; more; more = key != nil {
		err := db.Update(func(tx *Tx) error {
			for size := 0; key != nil && size < shrinkBatch; key, value = cursor.Next() {
				size += len(key) + len(value)
				if err := tx.Append(bucket, key, value); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
