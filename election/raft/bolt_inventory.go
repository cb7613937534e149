package raft

import (
	"bytes"
	"encoding/binary"

	"github.com/hashicorp/go-msgpack/v2/codec"
	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/internal/storage/boltfile"
	"github.com/meros-project/meros/internal/storage/integrity"
)

// raft-boltdb keeps entries in msgpack by big-endian index, and the term and vote by name.
//
// Beside the term is the seal: the ID of the bbolt transaction that wrote it (u64), the digest of
// all entries and other values (u64), and the checksum of both (u32). It counts only if that
// transaction is the file's last. Otherwise a crash came between a write and its seal, or an earlier
// release wrote last, and only the file's structure and the entries' own checksums are verified.
//
// In format version 2, package boltfile sealed the file, and each entry had a trailer.
const (
	logsBucket   = "logs"
	stableBucket = "conf"
	sealKey      = "\x00seal" // sorts first, so damage that hides the later keys leaves it in sight
	sealBytes    = 8 + 8 + 4
	trailerMagic = "\xc1CRC" // msgpack never uses 0xc1
	trailerBytes = len(trailerMagic) + 4
)

// An inventory says what raft.db must hold.
type inventory struct {
	entries map[uint64]entrySummary
	values  map[string][]byte // without the seal
	digest  uint64            // the sum of the entries' digest parts
	bytes   int64             // the sum of the entries' sizes
	sealed  bool              // a current seal vouched for it when it was read
}

type entrySummary struct{ checksum, size uint32 }

func newInventory() *inventory {
	return &inventory{entries: map[uint64]entrySummary{}, values: map[string][]byte{}}
}

// summarize covers all of an entry but its time of appending, which only feeds a metric.
func summarize(l *hraft.Log) entrySummary {
	const overhead = 100 // of the encoding and of bbolt, roughly
	head := binary.BigEndian.AppendUint64(uint64Bytes(l.Index), l.Term)
	head = binary.BigEndian.AppendUint32(append(head, byte(l.Type)), uint32(len(l.Data)))
	return entrySummary{integrity.Checksum(head, l.Data, l.Extensions), uint32(overhead + len(l.Data) + len(l.Extensions))}
}

// digestPart returns what one checksum adds to a digest. The high half counts the parts.
func digestPart(checksum uint32) uint64 { return 1<<32 | uint64(checksum) }

func (v *inventory) has(index uint64) bool {
	_, found := v.entries[index]
	return found
}

func (v *inventory) add(l *hraft.Log) { v.put(l.Index, summarize(l)) }

func (v *inventory) put(index uint64, e entrySummary) {
	v.remove(index)
	v.entries[index] = e
	v.digest += digestPart(e.checksum)
	v.bytes += int64(e.size)
}

func (v *inventory) remove(index uint64) {
	if e, found := v.entries[index]; found {
		delete(v.entries, index)
		v.digest -= digestPart(e.checksum)
		v.bytes -= int64(e.size)
	}
}

// seal returns the seal that the transaction with this ID must write.
func (v *inventory) seal(transaction uint64) []byte { return v.sealWith(&inventory{}, transaction) }

// sealWith is seal for a transaction that also stores the added entries.
func (v *inventory) sealWith(added *inventory, transaction uint64) []byte {
	digest := v.digest + added.digest
	for index := range added.entries {
		if replaced, found := v.entries[index]; found {
			digest -= digestPart(replaced.checksum)
		}
	}
	for key, value := range v.values {
		digest += digestPart(integrity.Checksum([]byte(key), []byte{0}, value))
	}
	b := binary.BigEndian.AppendUint64(uint64Bytes(transaction), digest)
	return binary.BigEndian.AppendUint32(b, integrity.Checksum(b))
}

// readInventory verifies the whole file without changing it.
func readInventory(path string) (*inventory, error) {
	db, err := boltfile.OpenReadOnly(path, logsBucket, stableBucket)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	return takeInventory(db)
}

func takeInventory(db *boltfile.DB) (*inventory, error) {
	v, handle, path := newInventory(), new(codec.MsgpackHandle), db.Path()
	err := db.View(func(tx *boltfile.Tx) error {
		_ = tx.ForEach(stableBucket, func(key, value []byte) error {
			v.values[string(key)] = bytes.Clone(value)
			return nil
		})
		err := tx.ForEach(logsBucket, func(key, value []byte) error {
			boltfile.Prefetch(value)
			l, err := decodeStored(handle, path, key, value)
			if err == nil {
				v.add(l)
			}
			return err
		})
		if err != nil {
			return err
		}
		if db.Sealed() {
			// Format version 2 wrote last and vouches for the file. Its shrinking restarts the
			// transaction IDs, so a seal that it carried along may look current.
			delete(v.values, sealKey)
			v.sealed = true
			return nil
		}
		return v.checkSeal(path, tx.ID())
	})
	return v, err
}

// checkSeal takes the seal out of the values, and compares it with the rest if it is current.
func (v *inventory) checkSeal(path string, lastTransaction uint64) error {
	seal, found := v.values[sealKey]
	if !found {
		return nil
	}
	delete(v.values, sealKey)
	intact := len(seal) == sealBytes && binary.BigEndian.Uint32(seal[16:]) == integrity.Checksum(seal[:16])
	v.sealed = intact && binary.BigEndian.Uint64(seal) == lastTransaction
	if !intact || v.sealed && !bytes.Equal(seal, v.seal(lastTransaction)) {
		return integrity.Damaged(path, "its checksum does not match its content")
	}
	return nil
}

// decodeStored reads an entry as raft-boltdb does, and checks it against its key and its checksums.
func decodeStored(handle *codec.MsgpackHandle, path string, key, value []byte) (*hraft.Log, error) {
	index, err := parseUint64(path, key)
	if err != nil {
		return nil, err
	}
	if n := len(value) - trailerBytes; n >= 0 && bytes.HasPrefix(value[n:], []byte(trailerMagic)) {
		if integrity.Checksum(value[:n]) != binary.BigEndian.Uint32(value[n+len(trailerMagic):]) {
			return nil, integrity.Damaged(path, "the checksum of entry %d does not match", index)
		}
	}
	l := new(hraft.Log)
	if err := codec.NewDecoderBytes(value, handle).Decode(l); err != nil {
		return nil, integrity.Damaged(path, "entry %d cannot be decoded: %v", index, err)
	}
	if l.Index != index {
		return nil, integrity.Damaged(path, "entry %d has the index %d", index, l.Index)
	}
	if err := verifyEntries(l); err != nil {
		return nil, integrity.Damaged(path, "%v", err)
	}
	return l, nil
}

func uint64Bytes(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// parseUint64 decodes an index or a term of the file at path. An empty b is zero.
func parseUint64(path string, b []byte) (uint64, error) {
	switch len(b) {
	case 0:
		return 0, nil
	case 8:
		return binary.BigEndian.Uint64(b), nil
	}
	return 0, integrity.Damaged(path, "a number has %d bytes", len(b))
}
