package copyfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync"
)

const (
	// BlockBytes is how much content one checksum covers.
	BlockBytes  = 16 << 10
	storedBlock = BlockBytes + crc32.Size
)

// ErrDamaged means that a block does not match its checksum.
var ErrDamaged = errors.New("the copy is damaged")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A batch has the blocks of one system call.
type batch [16 * storedBlock]byte

var batches = sync.Pool{New: func() any { return new(batch) }}

func (c Copy) checksum(offset int64, block []byte) uint32 {
	seed := binary.BigEndian.AppendUint64([]byte(c.Name), uint64(offset))
	return crc32.Update(crc32.Checksum(seed, castagnoli), castagnoli, block)
}

// StoredSize returns the length of the copy's file.
func (c Copy) StoredSize() int64 { return c.Position(c.Size) }

// BlockStart returns the offset of the block that has the content at offset. The end has no block, and
// stays as it is.
func (c Copy) BlockStart(offset int64) int64 {
	if offset >= c.Size {
		return c.Size
	}
	return offset - offset%BlockBytes
}

// Position returns where the block that has the content at offset begins in the file.
func (c Copy) Position(offset int64) int64 {
	start := c.BlockStart(offset)
	return start + (start+BlockBytes-1)/BlockBytes*crc32.Size
}

// Write encodes the content from start, which is a BlockStart, to its end. If reading fails, the
// whole blocks before that are still written.
func Write(w io.Writer, c Copy, start int64, content io.Reader) error {
	buffer := batches.Get().(*batch)
	defer batches.Put(buffer)

	for offset := start; offset < c.Size; {
		var failed error
		out := buffer[:0]
		for offset < c.Size && len(out)+storedBlock <= len(buffer) {
			block := out[len(out) : len(out)+int(min(BlockBytes, c.Size-offset))]
			if _, failed = io.ReadFull(content, block); failed != nil {
				break
			}
			out = binary.BigEndian.AppendUint32(out[:len(out)+len(block)], c.checksum(offset, block))
			offset += int64(len(block))
		}

		if _, err := w.Write(out); err != nil {
			return err
		}
		if failed != nil {
			return unexpectedEnd(failed)
		}
	}

	// Some readers report a wrong digest only at their end.
	switch n, err := io.ReadFull(content, buffer[:1]); {
	case n > 0:
		return fmt.Errorf("the content has more than %d bytes", c.Size)
	case err != io.EOF:
		return err
	}
	return nil
}

func unexpectedEnd(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

// A Reader returns only content whose checksum is right. After an error, all before the bad block
// has been returned.
type Reader struct {
	copy   Copy
	blocks io.Reader
	offset int64 // of the next byte to return
	end    int64

	buffer    *batch
	unchecked []byte // the blocks in buffer
	content   []byte // checked, from offset on
	failed    error  // of blocks; it follows unchecked
}

// NewReader returns the content from offset to end. Blocks has the file from c.Position(offset) on.
func NewReader(c Copy, blocks io.Reader, offset, end int64) *Reader {
	return &Reader{copy: c, blocks: blocks, offset: offset, end: min(end, c.Size)}
}

// Check returns the error of the next Read, or nil at the end.
func (r *Reader) Check() error {
	if len(r.content) > 0 || r.offset >= r.end {
		return nil
	}
	if len(r.unchecked) == 0 && r.failed == nil {
		r.fill()
	}

	start := r.copy.BlockStart(r.offset)
	size := int(min(BlockBytes, r.copy.Size-start))
	if len(r.unchecked) < size+crc32.Size {
		return r.failed
	}
	block := r.unchecked[:size]
	if r.copy.checksum(start, block) != binary.BigEndian.Uint32(r.unchecked[size:]) {
		return ErrDamaged
	}

	r.unchecked = r.unchecked[size+crc32.Size:]
	r.content = block[r.offset-start : min(int64(size), r.end-start)]
	return nil
}

func (r *Reader) fill() {
	if r.buffer == nil {
		r.buffer = batches.Get().(*batch)
	}
	afterLast := r.copy.BlockStart(r.end-1) + BlockBytes
	wanted := r.copy.Position(afterLast) - r.copy.Position(r.offset)
	n, err := io.ReadFull(r.blocks, r.buffer[:min(wanted, int64(len(r.buffer)))])
	r.unchecked = r.buffer[:n]
	r.failed = unexpectedEnd(err)
}

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (n int, err error) {
	if r.offset >= r.end {
		return 0, io.EOF
	}
	for n < len(p) && r.offset < r.end {
		if err := r.Check(); err != nil && n == 0 {
			return 0, err
		} else if err != nil {
			break
		}
		copied := copy(p[n:], r.content)
		r.content = r.content[copied:]
		r.offset += int64(copied)
		n += copied
	}
	return n, nil
}

// Release ends the use of r. It does not close the reader of the blocks.
func (r *Reader) Release() {
	if r.buffer != nil {
		batches.Put(r.buffer)
	}
	*r = Reader{}
}
