package raft

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"time"

	hraft "github.com/hashicorp/raft"

	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/internal/storage/integrity"
)

// The journal has a fixed size, so that a flush writes no metadata. It consists of:
//
//   - Two headers, written in turns. The newer one names the current generation of records.
//   - Records, each with the entries of one write. A generation overwrites the previous one from the
//     start. A record's checksum covers its offset and the generation's random salt, so neither an
//     old record nor bytes inside an entry can pass for a current record.
//   - A commit marker after the last record, written once that record has been flushed. The next
//     record overwrites it. Earlier releases read it as the end of the journal.
//
// Only the last write can be torn by a crash, and it was never acknowledged. An invalid record is
// therefore a torn tail if nothing valid follows it, and damage if a record or the marker does.
const (
	journalFile  = "raft.journal"
	journalMagic = "MRFJ0001"
	journalSlot  = 4096 // distance of the headers
	journalBegin = 2 * journalSlot
	journalBytes = 1 << 20

	headerBytes = len(journalMagic) + 8 + 8 + 4 // magic, number, salt, checksum
	recordHead  = 8                             // length and checksum, u32 each
	markerBytes = recordHead + 8                // the head of an empty record, and the salt
	entryHead   = 8 + 8 + 1 + 8 + 4 + 4         // index, term, type, time, lengths of data and extensions
)

// A generation is one pass of records through the journal.
type generation struct{ number, salt uint64 }

func (g generation) header() []byte {
	b := binary.BigEndian.AppendUint64([]byte(journalMagic), g.number)
	b = binary.BigEndian.AppendUint64(b, g.salt)
	return binary.BigEndian.AppendUint32(b, integrity.Checksum(b))
}

// headerOffset returns the offset of the generation's header.
func (g generation) headerOffset() int64 { return int64(g.number%2) * journalSlot }

// checksum returns the checksum of a record at an offset.
func (g generation) checksum(at int64, body []byte) uint32 {
	return integrity.Checksum(binary.BigEndian.AppendUint64(uint64Bytes(g.salt), uint64(at)), body)
}

// marker returns the commit marker for an offset. It says that every record before it was flushed.
func (g generation) marker(at int64) []byte {
	b := binary.BigEndian.AppendUint32(make([]byte, 4, markerBytes), g.checksum(at, nil))
	return binary.BigEndian.AppendUint64(b, g.salt)
}

// createJournal writes an empty journal. It has both headers, so a zeroed one is always damage.
func createJournal(path string) (generation, error) {
	data, older, newer := make([]byte, journalBytes), generation{number: 2}, generation{number: 3}
	copy(data[older.headerOffset():], older.header())
	copy(data[newer.headerOffset():], newer.header())
	return newer, datadir.WriteFile(path, data)
}

// readJournal returns the current generation and its entries, without a torn last record.
func readJournal(path string) (generation, []*hraft.Log, error) {
	info, err := os.Stat(path)
	if err != nil {
		return generation{}, nil, err
	}
	if info.Size() != journalBytes {
		return generation{}, nil, integrity.Damaged(path, "it has %d bytes, not %d", info.Size(), journalBytes)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return generation{}, nil, err
	}
	g, logs, err := parseJournal(data)
	if err != nil {
		return g, nil, integrity.Damaged(path, "%v", err)
	}
	return g, logs, nil
}

func parseJournal(data []byte) (g generation, logs []*hraft.Log, err error) {
	if g, err = parseHeaders(data); err != nil {
		return g, nil, err
	}
	end := journalBegin
	for body := g.record(data, end); body != nil; body = g.record(data, end) {
		end += recordHead + len(body)
		for len(body) > 0 {
			var l *hraft.Log
			l, body = readEntry(body)
			logs = append(logs, l)
		}
	}
	if at := g.flushedAfter(data, end); at > 0 {
		return g, nil, fmt.Errorf("the record at offset %d is invalid, but it is not a torn write: the journal continues at offset %d", end, at)
	}
	return g, logs, verifyEntries(logs...)
}

// flushedAfter returns the offset of a marker or record beyond end, or 0.
func (g generation) flushedAfter(data []byte, end int) int {
	if at := bytes.LastIndex(data, uint64Bytes(g.salt)) - recordHead; at >= end && bytes.HasPrefix(data[at:], g.marker(int64(at))) {
		if at == end { // the journal ends cleanly
			return 0
		}
		return at
	}
	for at := end + 1; at < len(data); at++ {
		if g.record(data, at) != nil {
			return at
		}
	}
	return 0
}

// parseHeaders returns the newer generation. Both headers must be valid, or the older one could
// hide acknowledged records. A header lies within one sector, so a crash cannot tear it.
func parseHeaders(data []byte) (newest generation, err error) {
	if len(data) < journalBegin {
		return newest, fmt.Errorf("it has only %d bytes", len(data))
	}
	for _, at := range []int{journalSlot, 0} {
		b := data[at:][:headerBytes]
		g := generation{binary.BigEndian.Uint64(b[len(journalMagic):]), binary.BigEndian.Uint64(b[len(journalMagic)+8:])}
		switch {
		case bytes.Equal(b, g.header()):
			if g.number > newest.number {
				newest = g
			}
		case newest.number == 1 && bytes.Equal(b, make([]byte, headerBytes)): // as earlier releases create it
		default:
			return newest, fmt.Errorf("it has no header at offset %d", at)
		}
	}
	return newest, nil
}

// record returns the body of the record at an offset, or nil if there is no valid one. The cheap
// checks come first, because a search for damage tries every offset.
func (g generation) record(data []byte, at int) []byte {
	if at+recordHead > len(data) {
		return nil
	}
	size := int64(binary.BigEndian.Uint32(data[at:]))
	if size < entryHead || size > int64(len(data)-at-recordHead) {
		return nil
	}
	body := data[at+recordHead:][:size]
	if !wellFormed(body) || binary.BigEndian.Uint32(data[at+4:]) != g.checksum(int64(at), body) {
		return nil
	}
	return body
}

// wellFormed reports whether body is a whole number of entries. No entry has the index 0.
func wellFormed(body []byte) bool {
	for len(body) >= entryHead && binary.BigEndian.Uint64(body) != 0 {
		size := entryHead + int64(binary.BigEndian.Uint32(body[25:])) + int64(binary.BigEndian.Uint32(body[29:]))
		if size > int64(len(body)) {
			return false
		}
		body = body[size:]
	}
	return len(body) == 0
}

func appendEntry(b []byte, l *hraft.Log) []byte {
	b = binary.BigEndian.AppendUint64(b, l.Index)
	b = binary.BigEndian.AppendUint64(b, l.Term)
	b = append(b, byte(l.Type))
	var at int64
	if !l.AppendedAt.IsZero() {
		at = l.AppendedAt.UnixNano()
	}
	b = binary.BigEndian.AppendUint64(b, uint64(at))
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.Data)))
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.Extensions)))
	return append(append(b, l.Data...), l.Extensions...)
}

// readEntry is the inverse of appendEntry; b is well formed.
func readEntry(b []byte) (*hraft.Log, []byte) {
	l := &hraft.Log{Index: binary.BigEndian.Uint64(b), Term: binary.BigEndian.Uint64(b[8:]), Type: hraft.LogType(b[16])}
	if at := int64(binary.BigEndian.Uint64(b[17:])); at != 0 {
		l.AppendedAt = time.Unix(0, at)
	}
	data, extensions := int(binary.BigEndian.Uint32(b[25:])), int(binary.BigEndian.Uint32(b[29:]))
	b = b[entryHead:]
	l.Data = b[:data:data]
	if extensions > 0 {
		l.Extensions = b[data:][:extensions:extensions]
	}
	return l, b[data+extensions:]
}
