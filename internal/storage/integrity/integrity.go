// Package integrity has the error that reports a damaged file, and checksums for small JSON files.
package integrity

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
)

// ErrDamaged is wrapped by every error that reports stored data that is not what was written.
var ErrDamaged = errors.New("damaged")

// Damaged returns the error "PATH is damaged: DETAIL", which wraps ErrDamaged.
func Damaged(path, format string, args ...any) error {
	return fmt.Errorf("%s is %w: %w", path, ErrDamaged, fmt.Errorf(format, args...))
}

// Checksum returns the CRC-32C of the concatenated parts. The table is looked up on each call and
// not at start-up, because a program that embeds a slave is started once for every task.
func Checksum(parts ...[]byte) (sum uint32) {
	table := crc32.MakeTable(crc32.Castagnoli)
	for _, p := range parts {
		sum = crc32.Update(sum, table, p)
	}
	return sum
}

// A sealed JSON document has the checksum of the rest as the first member of its first object. An
// array of strings has it as its first element. Either way the document remains valid JSON of the
// same shape, so releases that know no checksums can read it.
const (
	objectSeal = `"crc32c":"`
	arraySeal  = `"crc32c:`
	sealEnd    = `",`
	sealDigits = 8
)

// sealPosition returns where the seal of doc belongs and how it starts.
func sealPosition(doc []byte) (at int, start string) {
	switch {
	case bytes.HasPrefix(doc, []byte("{")):
		return 1, objectSeal
	case bytes.HasPrefix(doc, []byte("[{")):
		return 2, objectSeal
	case bytes.HasPrefix(doc, []byte(`["`)):
		return 1, arraySeal
	}
	return 0, ""
}

// SealJSON adds a checksum to doc, which must be an object with at least one member, or an array
// that starts with such an object or with a string. Any other document is returned unchanged.
func SealJSON(doc []byte) []byte {
	at, start := sealPosition(doc)
	if start == "" {
		return doc
	}
	return slices.Concat(doc[:at], fmt.Appendf(nil, "%s%08x%s", start, Checksum(doc), sealEnd), doc[at:])
}

// UnsealJSON verifies and removes the checksum that SealJSON added to the content of the file at
// path. A document without a checksum, as earlier releases wrote it, is returned unchanged.
func UnsealJSON(path string, content []byte) (doc []byte, sealed bool, err error) {
	at, start := sealPosition(content)
	if start == "" || !bytes.HasPrefix(content[at:], []byte(start)) {
		return content, false, nil
	}
	doc = slices.Concat(content[:at], content[min(len(content), at+len(start)+sealDigits+len(sealEnd)):])
	if !bytes.Equal(SealJSON(doc), content) {
		return nil, true, Damaged(path, "its checksum does not match")
	}
	return doc, true, nil
}
