package journal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"

	"github.com/meros-project/meros/internal/core/slavecore"
)

// The end file, next to the journal, records how much of the journal has been flushed:
//
//	u64 length, u32 CRC-32C of the length
//
// Without it, damage to the last block and a truncated journal would look like a write that a
// crash interrupted. It is written after each flush and is not flushed itself, so it can lag after
// a power failure but is never ahead. A missing or damaged end file says nothing.
//
// A journal that has an end file begins with an empty block. Releases that keep no end file skip
// that block and drop it when they rewrite the journal, which invalidates the end file.
const (
	endSuffix = ".end"
	endBytes  = 12
)

func encodeEnd(length int64) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, endBytes), uint64(length))
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli()))
}

// decodeEnd returns the flushed length, or zero if b is damaged.
func decodeEnd(b []byte) uint64 {
	if len(b) != endBytes || crc32.Checksum(b[:8], castagnoli()) != binary.BigEndian.Uint32(b[8:]) {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}

// Contents is the intact part of a journal file.
type Contents struct {
	intact    []byte
	Records   []slavecore.Record
	TornBytes int // bytes between intact and the padding, from a write that was never flushed
}

// Load reads and checks a journal without changing it.
func Load(path string) (Contents, error) {
	contents, err := load(path)
	if err != nil {
		// Beside a running slave, one read may see padding and then a later block.
		return load(path)
	}
	return contents, nil
}

func load(path string) (Contents, error) {
	// The end file comes first: a running slave may append in between.
	end, err := os.ReadFile(path + endSuffix)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Contents{}, fmt.Errorf("slave: journal: %w", err)
	}
	file, err := os.ReadFile(path)
	if err != nil {
		return Contents{}, fmt.Errorf("slave: journal: %w", err)
	}
	const wayOut = "tasks keep running; restore the file, or remove it: the slave then kills them, and keeps its reservations and volumes"
	records, length, err := readJournal(file)
	if err != nil {
		return Contents{}, fmt.Errorf("slave: journal %s: %w (%s)", path, err, wayOut)
	}
	keepsEnd := len(blockAt(file, len(journalMagic))) <= blockHead
	if flushed := decodeEnd(end); keepsEnd && uint64(length) < flushed {
		return Contents{}, fmt.Errorf("slave: journal %s: offset %d: damaged or truncated: %d bytes had been flushed "+
			"(%s; removing only %s keeps the records before the damage)", path, length, flushed, wayOut, path+endSuffix)
	}
	torn := bytes.TrimRight(file[length:], "\x00")
	return Contents{intact: file[:length], Records: records, TornBytes: len(torn)}, nil
}

// markEnd records that length bytes are flushed. A failure leaves an earlier length, which is safe.
func (j *Journal) markEnd(length int64) {
	if j.end != nil {
		_, _ = j.end.WriteAt(encodeEnd(length), 0)
	}
}

// resetEnd durably clears the end file, before the journal is replaced by one that may be shorter.
func (j *Journal) resetEnd() error {
	if j.end == nil {
		f, err := os.OpenFile(j.path+endSuffix, os.O_WRONLY|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
		j.end = f
	}
	if _, err := j.end.WriteAt(encodeEnd(0), 0); err != nil {
		return err
	}
	return errors.Join(j.end.Truncate(endBytes), j.end.Sync())
}
