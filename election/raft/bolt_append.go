package raft

import (
	"bytes"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"
	hraft "github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// maxAppendBuffer bounds the buffer that a store keeps. A sync.Pool would lose it in the frequent
// collections that large entries cause.
const maxAppendBuffer = 4 << 20

func (s *boltStore) StoreLog(l *hraft.Log) error { return s.StoreLogs([]*hraft.Log{l}) }

// StoreLogs writes the entries and the seal in one transaction. The library would need a second one
// for the seal, and allocates several times the entries' size.
func (s *boltStore) StoreLogs(logs []*hraft.Log) error {
	added := newInventory()
	for _, l := range logs {
		added.add(l)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	db := databaseOf(s.lib)
	err := s.callLibrary(func() error {
		if db == nil {
			return s.lib.StoreLogs(logs)
		}
		return s.appendAndSeal(db, logs, added)
	})
	if err != nil {
		return err
	}
	for index, e := range added.entries {
		s.inventory.put(index, e)
	}
	if db == nil {
		return s.seal()
	}
	return nil
}

func (s *boltStore) appendAndSeal(db *bbolt.DB, logs []*hraft.Log, added *inventory) error {
	room := slices.Grow(s.appendBuffer, int(added.bytes))
	if cap(room) <= maxAppendBuffer {
		s.appendBuffer = room
	}
	buf := bytes.NewBuffer(room) // bbolt reads it until the commit
	handle := new(codec.MsgpackHandle)
	handle.TimeNotBuiltin = true // as in the library
	encoder := codec.NewEncoder(buf, handle)

	return db.Update(func(tx *bbolt.Tx) error {
		bucket := tx.Bucket([]byte(logsBucket))
		for _, l := range logs {
			start := buf.Len()
			if err := encoder.Encode(l); err != nil {
				return err
			}
			if err := bucket.Put(uint64Bytes(l.Index), buf.Bytes()[start:]); err != nil {
				return err
			}
		}
		seal := s.inventory.sealWith(added, uint64(tx.ID()))
		return tx.Bucket([]byte(stableBucket)).Put([]byte(sealKey), seal)
	})
}
