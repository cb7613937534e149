package raft

import "sync/atomic"

// A weight knows how heavy the last entries are: the library counts them, and 8192 entries of a framework's store are most of a gigabyte. It belongs to
// the goroutine that applies.
type weight struct {
	most  int64    // Config.LogBytes
	sizes []uint32 // of the last entries, by index
	since int64    // bytes applied since the last snapshot was begun or asked for
	state atomic.Int64
}

func newWeight(most int64, entries uint64) *weight {
	return &weight{most: most, sizes: make([]uint32, max(1, entries))}
}

// add counts an entry and tells whether it is time for a snapshot. One that is larger than what would be removed is not taken for that.
func (w *weight) add(index uint64, size int) bool {
	w.sizes[index%uint64(len(w.sizes))] = uint32(size)
	w.since += int64(size)
	return w.since >= max(w.most, w.state.Load())
}

// trailing is how many entries up to index are no heavier than allowed, together. Those from before this process started count as nothing: they were
// within the bound at the snapshot before.
func (w *weight) trailing(index uint64) uint64 {
	left := w.most
	for n := range uint64(len(w.sizes)) {
		if n >= index {
			break
		}
		if left -= int64(w.sizes[(index-n)%uint64(len(w.sizes))]); left < 0 {
			return n
		}
	}
	return uint64(len(w.sizes))
}
