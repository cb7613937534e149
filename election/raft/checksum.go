package raft

import (
	"encoding/binary"
	"fmt"

	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/internal/storage/integrity"
)

// newEntry returns a proposal with the checksum of data in the first four bytes of Extensions. The
// library stores and replicates that field untouched, also in releases that know no checksums.
func newEntry(data []byte) hraft.Log {
	return hraft.Log{Data: data, Extensions: binary.BigEndian.AppendUint32(nil, integrity.Checksum(data))}
}

// verifyEntries compares entries with the checksums that they were proposed with. The library's own
// entries, and those that an earlier release proposed, have none.
func verifyEntries(logs ...*hraft.Log) error {
	for _, l := range logs {
		if l == nil || len(l.Extensions) == 0 {
			continue
		}
		if len(l.Extensions) < 4 || binary.BigEndian.Uint32(l.Extensions) != integrity.Checksum(l.Data) {
			return fmt.Errorf("entry %d does not match the checksum that it was proposed with", l.Index)
		}
	}
	return nil
}

// invalidEntry returns a command that verifyEntries refuses, so that it is never applied or sent.
func invalidEntry(index uint64) hraft.Log {
	return hraft.Log{Index: index, Type: hraft.LogCommand, Extensions: []byte{0}}
}
