package keptprefix

import (
	"encoding/binary"
	"hash/crc32"
)

// A patch keeps any ranges of the stored value. Its condition has patchMarker, and the length and CRC
// of the new value. The change's value is a list of steps, each of three unsigned varints and some
// bytes: the offset and length of a range to keep, and the length of the new bytes that follow it.
const patchMarker = 0xa6

// A Range is a part of a tail that the stored value has too.
type Range struct {
	At       int // in the tail
	StoredAt int
	Length   int
}

// Patch returns the change that writes a tail behind the prefix of a [Condition], and leaves out the
// ranges. These are in the order of the tail, and do not overlap there.
func Patch(prefix uint64, tail []byte, kept []Range) (value []byte, condition uint64) {
	last := Range{Length: lengthOf(prefix)}
	from := 0
	for _, next := range kept {
		value = appendStep(value, last, tail[from:next.At])
		last = next
		from = next.At + next.Length
	}
	value = appendStep(value, last, tail[from:])

	length := uint64(lengthOf(prefix) + len(tail))
	sum := crc32.Update(uint32(prefix), crc32.IEEETable, tail)
	return value, patchMarker<<markerShift | length<<lengthShift | uint64(sum)
}

func appendStep(patch []byte, kept Range, added []byte) []byte {
	for _, n := range [...]int{kept.StoredAt, kept.Length, len(added)} {
		patch = binary.AppendUvarint(patch, uint64(n))
	}
	return append(patch, added...)
}

// IsPatch reports whether a condition is one of [Patch].
func IsPatch(condition uint64) bool { return condition>>markerShift == patchMarker }

// Apply returns the new value of a patch. It returns false unless that is the value which the
// condition describes, and has at most limit bytes.
func Apply(stored, patch []byte, condition uint64, limit int) ([]byte, bool) {
	length := lengthOf(condition)
	if length > limit {
		return nil, false
	}

	value := make([]byte, 0, length)
	for len(patch) > 0 {
		var step [3]int
		for i := range step {
			n, size := binary.Uvarint(patch)
			if size <= 0 || n > lengthMask {
				return nil, false
			}
			step[i], patch = int(n), patch[size:]
		}

		at, kept, added := step[0], step[1], step[2]
		if at+kept > len(stored) || added > len(patch) || len(value)+kept+added > length {
			return nil, false
		}
		value = append(value, stored[at:at+kept]...)
		value = append(value, patch[:added]...)
		patch = patch[added:]
	}
	return value, len(value) == length && crc32.ChecksumIEEE(value) == uint32(condition)
}
