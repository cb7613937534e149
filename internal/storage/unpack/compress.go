package unpack

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"
)

// maxWindow bounds the memory that an archive may ask its decompressor for, in bytes. It covers
// xz -9 (64 MiB) and zstd --long (128 MiB).
const maxWindow = 128 << 20

// TarZstd unpacks a tar archive that was compressed with zstd.
func TarZstd(ctx context.Context, root *os.Root, r io.Reader, o Options) error {
	m := newMeter(ctx, o.withChecksum(), r)
	z, err := zstd.NewReader(packed{r, m}, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return fmt.Errorf("zstd: %w", err)
	}
	defer z.Close()
	return untar(newTree(m, root), z)
}

func tarXZ(ctx context.Context, root *os.Root, _ string, f *os.File, o Options) error {
	m := newMeter(ctx, o.withChecksum(), f)
	r := bufio.NewReaderSize(packed{f, m}, 64<<10)
	head, _ := r.Peek(64)
	if size := xzDictionary(head); size > maxWindow {
		return fmt.Errorf("xz: needs a dictionary of %d MiB (allowed: at most %d)", size>>20, maxWindow>>20)
	}
	z, err := xz.NewReader(r)
	if err != nil {
		return err
	}
	if err := checkXZFooter(f); err != nil {
		return fmt.Errorf("xz: %w", err)
	}
	return untar(newTree(m, root), z)
}

// checkXZFooter checks that the file ends with a stream's footer, apart from padding. The decoder
// reports a clean end for a file that is cut where a block begins.
func checkXZFooter(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}

	end := info.Size()
	for buffer := make([]byte, 4096); end > 0; {
		tail := buffer[:min(end, int64(len(buffer)))]
		if _, err := f.ReadAt(tail, end-int64(len(tail))); err != nil {
			return err
		}
		padding := len(tail) - len(bytes.TrimRight(tail, "\x00"))
		end -= int64(padding)
		if padding < len(tail) {
			break
		}
	}

	var footer [12]byte // a checksum, the six bytes that it covers, and a magic number
	if _, err := f.ReadAt(footer[:], max(end-int64(len(footer)), 0)); err != nil {
		return err
	}
	if string(footer[10:]) != "YZ" || binary.LittleEndian.Uint32(footer[:]) != crc32.ChecksumIEEE(footer[4:10]) {
		return errors.New("the file is truncated or damaged: it does not end with a stream's footer")
	}
	return nil
}

// withChecksum makes untar read past the last entry, to the checksum that ends the stream.
func (o Options) withChecksum() Options {
	if o.Sum == nil {
		o.Sum = io.Discard
	}
	return o.withDefaults()
}

// xzDictionary returns the dictionary size of an xz stream's first block, or 0 if head does not
// show it. The decoder has no limit of its own, so a later block can still ask for more: the
// fetcher's memory limit stops that.
func xzDictionary(head []byte) int64 {
	const streamHeader, lzma2 = 12, 0x21
	if len(head) < streamHeader+2 || head[streamHeader] == 0 { // 0 begins the index: no blocks
		return 0
	}
	flags, rest := head[streamHeader+1], head[streamHeader+2:]
	for _, hasSize := range []byte{0x40, 0x80} {
		if flags&hasSize != 0 {
			_, n := binary.Uvarint(rest)
			rest = rest[max(n, 0):]
		}
	}
	if len(rest) < 3 || rest[0] != lzma2 || rest[2] > 40 {
		return 0
	}
	return int64(2|rest[2]&1) << (rest[2]/2 + 11)
}
