package boltfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/storage/integrity"
)

// The seal is the id of the transaction that wrote it (u64), the digest of the file's content (u64)
// and the checksum of both (u32). Its bucket sorts first, so damage that hides the later buckets
// leaves it in sight.
const (
	sealBucket = "\x00seal"
	sealKey    = "digest"
	sealSize   = 8 + 8 + 4
)

// digest is the share of one key in a file's digest, which is the sum of all shares. A write
// therefore updates the digest without reading the rest of the file.
func digest(bucket string, key, value []byte) uint64 {
	head := binary.BigEndian.AppendUint32(append([]byte(bucket), 0), uint32(len(key)))
	return 1<<32 | uint64(integrity.Checksum(head, key, value))
}

func encodeSeal(txid, sum uint64) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, sealSize), txid)
	b = binary.BigEndian.AppendUint64(b, sum)
	return binary.BigEndian.AppendUint32(b, integrity.Checksum(b))
}

// A foreignError reports an unexpected bucket.
type foreignError struct{ bucket string }

func (e foreignError) Error() string { return fmt.Sprintf("it has a bucket %.40q", e.bucket) }

// verify compares the content with the seal and the buckets with those wanted. sealed is false if
// an earlier release wrote the last transaction; then only the structure has been checked.
func (found contents) verify(want []string) (sealed bool, err error) {
	if found.hasSeal {
		if len(found.seal) != sealSize {
			return false, errors.New("its checksum is missing")
		}
		txid, sum := binary.BigEndian.Uint64(found.seal), binary.BigEndian.Uint64(found.seal[8:])
		sealed = txid == found.txid
		if !bytes.Equal(found.seal, encodeSeal(txid, sum)) || sealed && sum != found.digest {
			return false, errors.New("its checksum does not match its content")
		}
	}
	if found.txid < 2 && len(found.buckets) == 0 { // as bbolt initializes a file
		return false, nil
	}
	for _, name := range found.buckets {
		if !slices.Contains(want, name) {
			return false, foreignError{name}
		}
	}
	for _, name := range want {
		if !slices.Contains(found.buckets, name) {
			return false, fmt.Errorf("its format is unknown: it has no bucket %q", name)
		}
	}
	return sealed, nil
}
