// Package keptprefix lets a change to a framework's store leave out the start of its value, if the
// stored value already starts with that. A [Patch] leaves out further ranges.
//
// The change says so in its condition, as a revision that no store reaches. A store that does not
// know this, or has another value, therefore refuses the commit as a conflict and changes nothing.
// Such conditions are in the masters' log, so their form must never change.
package keptprefix

import (
	"hash/crc32"
	"slices"
)

// A condition has the marker in its top byte, then 24 bits of length and 32 bits of CRC.
const (
	marker      = 0xa5
	markerShift = 56
	lengthShift = 32
	lengthMask  = 1<<24 - 1
)

// Condition returns the condition that keeps the concatenation of parts, which has less than 16 MiB.
func Condition(parts ...[]byte) uint64 {
	var length uint64
	var sum uint32
	for _, part := range parts {
		length += uint64(len(part))
		sum = crc32.Update(sum, crc32.IEEETable, part)
	}
	return marker<<markerShift | length<<lengthShift | uint64(sum)
}

// Is reports whether a condition is one of this package.
func Is(condition uint64) bool { return condition>>markerShift == marker }

func lengthOf(condition uint64) int { return int(condition >> lengthShift & lengthMask) }

// Of returns the start of a stored value that a condition keeps, or false if it starts otherwise.
func Of(stored []byte, condition uint64) ([]byte, bool) {
	length := lengthOf(condition)
	if length > len(stored) || Condition(stored[:length]) != condition {
		return nil, false
	}
	return stored[:length], true
}

// Before returns the condition that keeps a value without its tail, from the length and the CRC-32 of
// the whole value. It runs the CRC backwards over the tail, so the rest need not be read.
func Before(length int, sum uint32, tail []byte) uint64 {
	state := ^sum
	for _, b := range slices.Backward(tail) {
		i := byTopByte[state>>24]
		state = (state^crc32.IEEETable[i])<<8 | uint32(i^b)
	}
	return marker<<markerShift | uint64(length-len(tail))<<lengthShift | uint64(^state)
}

// byTopByte inverts the CRC's table, whose entries all differ in their top byte.
var byTopByte = func() (index [256]byte) {
	for i, entry := range crc32.IEEETable {
		index[entry>>24] = byte(i)
	}
	return index
}()
