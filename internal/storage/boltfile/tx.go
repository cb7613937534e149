package boltfile

import (
	"bytes"

	"go.etcd.io/bbolt"
)

// A Tx is a transaction. The slices that it returns are read-only and valid until it ends. The
// slices given to Put must not change until then.
type Tx struct {
	bolt   *bbolt.Tx
	digest uint64
}

// ID returns the transaction's ID. For one that only reads, it is that of the last commit.
func (tx *Tx) ID() uint64 { return uint64(tx.bolt.ID()) }

// Get returns the value of key, or nil.
func (tx *Tx) Get(bucket string, key []byte) []byte {
	if b := tx.bolt.Bucket([]byte(bucket)); b != nil {
		return b.Get(key)
	}
	return nil
}

// Seek returns the first key that is not less than from, or nil. A nil from seeks the first key.
func (tx *Tx) Seek(bucket string, from []byte) (key, value []byte) {
	if b := tx.bolt.Bucket([]byte(bucket)); b != nil {
		return b.Cursor().Seek(from)
	}
	return nil, nil
}

// Last returns the greatest key, or nil.
func (tx *Tx) Last(bucket string) (key []byte) {
	if b := tx.bolt.Bucket([]byte(bucket)); b != nil {
		key, _ = b.Cursor().Last()
	}
	return key
}

// ForEach calls f for each key in order, until it returns an error. f must not change the bucket.
func (tx *Tx) ForEach(bucket string, f func(key, value []byte) error) error {
	if b := tx.bolt.Bucket([]byte(bucket)); b != nil {
		return b.ForEach(f)
	}
	return nil
}

// Put sets key to value, which must not be nil.
func (tx *Tx) Put(bucket string, key, value []byte) error {
	b := tx.bolt.Bucket([]byte(bucket))
	old := b.Get(key)
	if err := b.Put(key, value); err != nil {
		return err
	}
	if old != nil {
		tx.digest -= digest(bucket, key, old)
	}
	tx.digest += digest(bucket, key, value)
	return nil
}

// Append is Put for a bucket whose keys only grow. It packs pages tightly.
func (tx *Tx) Append(bucket string, key, value []byte) error {
	tx.bolt.Bucket([]byte(bucket)).FillPercent = 0.95
	return tx.Put(bucket, key, value)
}

// Delete removes key if it exists.
func (tx *Tx) Delete(bucket string, key []byte) error {
	b := tx.bolt.Bucket([]byte(bucket))
	old := b.Get(key)
	if old == nil {
		return nil
	}
	if err := b.Delete(key); err != nil {
		return err
	}
	tx.digest -= digest(bucket, key, old)
	return nil
}

// DeleteRange removes the keys from first to last inclusive, at most limit of them, and returns
// how many it has removed.
func (tx *Tx) DeleteRange(bucket string, first, last []byte, limit int) (deleted int, err error) {
	for ; deleted < limit; deleted++ {
		key, _ := tx.Seek(bucket, first)
		if key == nil || bytes.Compare(key, last) > 0 {
			break
		}
		if err := tx.Delete(bucket, key); err != nil {
			return deleted, err
		}
		first = key
	}
	return deleted, nil
}
