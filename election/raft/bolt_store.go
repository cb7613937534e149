package raft

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"

	"github.com/hashicorp/go-msgpack/v2/codec"
	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/internal/boltfile"
	"github.com/meros-project/meros/internal/integrity"
)

// The file has the layout of hashicorp/raft-boltdb, which earlier releases use: entries in msgpack
// by big-endian index, and the term and vote by name. Each entry is followed by a trailer with its
// checksum, which their decoder ignores.
const (
	logsBucket   = "logs"
	stableBucket = "conf"
	trailerMagic = "\xc1CRC" // msgpack never uses 0xc1
	trailerBytes = len(trailerMagic) + 4
)

var errNotFound = errors.New("not found") // the library compares this text

// A boltStore keeps the log, the term and the vote in raft.db. The file is verified as a whole when
// it is opened, and each entry again when it is read. It shrinks after entries have been removed.
type boltStore struct {
	db    *boltfile.DB
	codec codec.MsgpackHandle
}

func newBoltStore(db *boltfile.DB) *boltStore {
	s := &boltStore{db: db}
	s.codec.TimeNotBuiltin = true
	return s
}

func openBolt(path string) (*boltStore, error) {
	db, err := boltfile.Open(path, logsBucket, stableBucket)
	if err != nil {
		return nil, err
	}
	s := newBoltStore(db)
	if !db.Sealed() {
		if err = s.verify(); err == nil {
			err = db.Update(func(*boltfile.Tx) error { return nil })
		}
	}
	if err == nil {
		err = db.Shrink()
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return s, nil
}

// verify decodes every entry.
func (s *boltStore) verify() error {
	return s.db.View(func(tx *boltfile.Tx) error {
		return tx.ForEach(logsBucket, func(key, value []byte) error {
			index, err := s.number(key)
			if err != nil {
				return err
			}
			return s.decode(index, value, new(hraft.Log))
		})
	})
}

func uint64Bytes(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// number decodes an index or a term. A nil b is zero.
func (s *boltStore) number(b []byte) (uint64, error) {
	switch len(b) {
	case 0:
		return 0, nil
	case 8:
		return binary.BigEndian.Uint64(b), nil
	}
	return 0, integrity.Damaged(s.db.Path(), "a number has %d bytes", len(b))
}

func (s *boltStore) encode(l *hraft.Log) ([]byte, error) {
	b := make([]byte, 0, len(l.Data)+128)
	if err := codec.NewEncoderBytes(&b, &s.codec).Encode(l); err != nil {
		return nil, err
	}
	sum := integrity.Checksum(b)
	return binary.BigEndian.AppendUint32(append(b, trailerMagic...), sum), nil
}

func (s *boltStore) decode(index uint64, value []byte, l *hraft.Log) error {
	value = bytes.Clone(value) // the decoder may keep parts of it
	if n := len(value) - trailerBytes; n >= 0 && bytes.HasPrefix(value[n:], []byte(trailerMagic)) {
		if integrity.Checksum(value[:n]) != binary.BigEndian.Uint32(value[n+len(trailerMagic):]) {
			return integrity.Damaged(s.db.Path(), "the checksum of entry %d does not match", index)
		}
	}
	*l = hraft.Log{}
	if err := codec.NewDecoderBytes(value, &s.codec).Decode(l); err != nil {
		return integrity.Damaged(s.db.Path(), "entry %d cannot be decoded: %v", index, err)
	}
	if l.Index != index {
		return integrity.Damaged(s.db.Path(), "entry %d has the index %d", index, l.Index)
	}
	if err := verifyEntries(l); err != nil {
		return integrity.Damaged(s.db.Path(), "%v", err)
	}
	return nil
}

// FirstIndex implements hraft.LogStore, as do the methods below.
func (s *boltStore) FirstIndex() (index uint64, err error) {
	err = s.db.View(func(tx *boltfile.Tx) error {
		key, _ := tx.Seek(logsBucket, nil)
		index, err = s.number(key)
		return err
	})
	return index, err
}

func (s *boltStore) LastIndex() (index uint64, err error) {
	err = s.db.View(func(tx *boltfile.Tx) error {
		index, err = s.number(tx.Last(logsBucket))
		return err
	})
	return index, err
}

func (s *boltStore) GetLog(index uint64, l *hraft.Log) error {
	return s.db.View(func(tx *boltfile.Tx) error {
		value := tx.Get(logsBucket, uint64Bytes(index))
		if value == nil {
			return hraft.ErrLogNotFound
		}
		return s.decode(index, value, l)
	})
}

func (s *boltStore) StoreLog(l *hraft.Log) error { return s.StoreLogs([]*hraft.Log{l}) }

func (s *boltStore) StoreLogs(logs []*hraft.Log) error {
	return s.db.Update(func(tx *boltfile.Tx) error {
		for _, l := range logs {
			value, err := s.encode(l)
			if err == nil {
				err = tx.Append(logsBucket, uint64Bytes(l.Index), value)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *boltStore) DeleteRange(first, last uint64) error {
	if err := s.deleteRange(first, last); err != nil {
		return err
	}
	return s.db.Shrink()
}

func (s *boltStore) deleteRange(first, last uint64) error {
	return s.db.Update(func(tx *boltfile.Tx) error {
		_, err := tx.DeleteRange(logsBucket, uint64Bytes(first), uint64Bytes(last), math.MaxInt)
		return err
	})
}

// Set implements hraft.StableStore, as do the methods below.
func (s *boltStore) Set(key, value []byte) error {
	return s.db.Update(func(tx *boltfile.Tx) error { return tx.Put(stableBucket, key, append([]byte{}, value...)) })
}

func (s *boltStore) Get(key []byte) (value []byte, err error) {
	err = s.db.View(func(tx *boltfile.Tx) error {
		if value = bytes.Clone(tx.Get(stableBucket, key)); value == nil {
			return errNotFound
		}
		return nil
	})
	return value, err
}

func (s *boltStore) SetUint64(key []byte, n uint64) error { return s.Set(key, uint64Bytes(n)) }

func (s *boltStore) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	return s.number(value)
}

// Close closes the file.
func (s *boltStore) Close() error { return s.db.Close() }
