package recording

import (
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/meros-project/meros/internal/core/mastercore"
)

// A spool is what waits for the disk: it makes blocks of entries, and queues them. It is safe for concurrent use.
type spool struct {
	most   int // bytes of entries
	memory *memory
	wake   chan struct{} // capacity 1

	mu      sync.Mutex
	file    int    // the number of the one at hand; 0 for none
	size    int64  // of that file
	frames  uint64 // in that file
	broken  error  // what the disk failed with
	block   []byte // not yet queued
	sum     uint32 // of its body, up to summed
	summed  int
	queue   []piece
	waiting int // bytes of entries that are not yet written
	pieces  int // that are not yet written
	headers int // among them
}

// piece is what goes to the disk in one go: the beginning of a file, a block, or the end of a file.
type piece struct {
	header *Header
	parts  [][]byte // of the checkpoint; their lengths and checksums are left to the writer
	block  []byte
	end    string
}

func newSpool(most int) *spool {
	return &spool{most: most, memory: newMemory(), wake: make(chan struct{}, 1)}
}

// begin opens a file, and ends the one at hand.
func (s *spool) begin(h *Header, parts [][]byte) {
	s.end("the next file goes on")
	s.mu.Lock()
	defer s.mu.Unlock()
	if h.Gap != "" {
		s.broken = nil // the gap has covered that
	}
	s.file, s.size, s.frames = h.File, h.Checkpoint, 0
	s.headers++
	s.push(piece{header: h, parts: parts})
}

// end ends the file at hand, if there is one.
func (s *spool) end(why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.file != 0 {
		s.seal()
		s.push(piece{end: why})
		s.file = 0
	}
}

// add appends whole entries to the file at hand, and returns its size. With an error none was taken.
func (s *spool) add(entries []byte) (int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.broken != nil:
		return 0, s.broken
	case s.waiting+len(entries) > s.most:
		return 0, fmt.Errorf("the disk did not keep up: %d bytes wait", s.waiting)
	case len(entries) > 0:
		s.room(len(entries))
		s.grown(append(s.block, entries...))
	}
	return s.size, nil
}

// frame appends the entry of a frame, and returns which file it is in and as which of its frames; file 0 if it was not taken.
func (s *spool) frame(conn mastercore.ConnID, principal string, frame []byte) (file int, number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	size := 1 + 3*binary.MaxVarintLen64 + len(principal) + len(frame)
	if s.file == 0 || s.waiting+size > s.most || size > maxEntry {
		return 0, 0
	}
	s.room(size)
	b := binary.AppendUvarint(append(s.block, entryFrame), uint64(conn))
	b = append(binary.AppendUvarint(b, uint64(len(principal))), principal...)
	s.grown(append(binary.AppendUvarint(b, uint64(len(frame))), frame...))
	s.frames++
	return s.file, s.frames - 1
}

// blockHead is what stands before the entries of a block.
const blockHead = blockFrame + 1

// room sees to a block that holds so many more bytes, and its padding.
func (s *spool) room(size int) {
	if len(s.block)+size+padding <= cap(s.block) {
		return
	}
	s.seal()
	if whole := blockHead + size + padding; whole > blockSize {
		s.block = aligned(whole)
	} else {
		s.block = s.memory.take()
	}
	s.block = append(s.block[:blockFrame], blockEvents)
	s.sum, s.summed = 0, blockFrame
}

// grown takes the block with what was appended to it. That is added to the checksum as soon as it is worth a call: when the block is full, most of
// it has left the processor's cache.
func (s *spool) grown(block []byte) {
	added := len(block) - len(s.block)
	s.block, s.waiting, s.size = block, s.waiting+added, s.size+int64(added)
	if n := (len(block) - s.summed) &^ (sector - 1); n > 0 {
		s.sum = checksum(s.sum, block[s.summed:s.summed+n])
		s.summed += n
	}
}

// seal queues the block at hand.
func (s *spool) seal() {
	if s.block != nil {
		s.size += int64(blockHead + -len(s.block)&(sector-1)) // of a quiet master's file most is padding
		s.push(piece{block: frameWith(s.block, checksum(s.sum, s.block[s.summed:]))})
		s.block = nil
	}
}

func (s *spool) push(p piece) {
	s.queue = append(s.queue, p)
	s.pieces++
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// take empties the queue; with flush the block at hand waits no longer either. Each piece comes back by written.
func (s *spool) take(flush bool) []piece {
	s.mu.Lock()
	defer s.mu.Unlock()
	if flush {
		s.seal()
	}
	queue := s.queue
	s.queue = nil
	return queue
}

// written is told what has become of a piece.
func (s *spool) written(p piece, err error) {
	s.memory.give(p.block)
	s.memory.give(p.parts...)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pieces--; p.block != nil {
		s.waiting -= len(p.block) - blockHead
	} else if p.header != nil {
		s.headers--
	}
	if err != nil {
		s.broken = err
	}
}

// idle reports whether all that was queued is written.
func (s *spool) idle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pieces == 0
}

// maxHeaders is how many checkpoints may wait for the disk. They do not count as entries do, since one alone may be larger than the queue.
const maxHeaders = 3

// mayBegin reports whether there is room for another checkpoint.
func (s *spool) mayBegin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.headers < maxHeaders
}
