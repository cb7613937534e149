package volumetar

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
)

// MaxHoles bounds the bytes of holes in one archive. They take no room, but time to read.
const MaxHoles int64 = 2 << 40

const holeBlock = 4096

var zeroBlock [holeBlock]byte

// Sparse reports whether the blocks of zeros in an entry become holes in a volume of a size. Other files
// keep theirs, which a database may have preallocated. A file larger than its volume must have had
// holes, even if the archive does not say so.
func Sparse(h *tar.Header, volumeSize int64) bool {
	marked := h.PAXRecords["GNU.sparse.realsize"] != "" || h.PAXRecords["GNU.sparse.size"] != ""
	return marked || h.Typeflag == tar.TypeGNUSparse || h.Size > volumeSize
}

// A HoleFinder separates the data of sparse files from their holes, which package tar reads as zeros.
// The zero value is ready.
type HoleFinder struct {
	buf   []byte
	holes int64
}

// Copy reads a file of a size, and calls write for each run of blocks that are not all zeros.
func (f *HoleFinder) Copy(ctx context.Context, content io.Reader, size int64, write func(data []byte, offset int64) error) error {
	if f.buf == nil {
		f.buf = make([]byte, 16*holeBlock)
	}
	for offset := int64(0); offset < size; {
		chunk := f.buf[:min(int64(len(f.buf)), size-offset)]
		if _, err := io.ReadFull(content, chunk); err != nil {
			return err
		}
		for len(chunk) > 0 {
			hole := runLength(chunk, true)
			end := hole + runLength(chunk[hole:], false)
			if end > hole {
				if err := write(chunk[hole:end], offset+int64(hole)); err != nil {
					return err
				}
			}
			f.holes += int64(hole)
			offset += int64(end)
			chunk = chunk[end:]
		}
		if f.holes > MaxHoles {
			return fmt.Errorf("the files have more than %d TiB of holes, the most that is allowed", MaxHoles>>40)
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// runLength returns the bytes of the leading blocks that are all zeros, or that are not.
func runLength(b []byte, zero bool) (n int) {
	for n < len(b) {
		block := b[n:min(n+holeBlock, len(b))]
		if bytes.Equal(block, zeroBlock[:len(block)]) != zero {
			break
		}
		n += len(block)
	}
	return n
}
