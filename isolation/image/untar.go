package image

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"syscall"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/storage/unpack"
)

// untar unpacks a tar archive, whose first bytes say how it is compressed. It may read past the
// archive's end.
func untar(ctx context.Context, root *os.Root, r io.Reader, o unpack.Options) error {
	o.MaxRatio = math.MaxInt64 // images hold empty databases and the like; the disk is the limit
	o.Reserve = keepFree(root.Name())
	archive := bufio.NewReaderSize(r, 64<<10)
	start, _ := archive.Peek(4)
	isZstd := bytes.Equal(start, []byte{0x28, 0xb5, 0x2f, 0xfd})
	isSkippableFrame := len(start) == 4 && start[0]&0xf0 == 0x50 && string(start[1:]) == "\x2a\x4d\x18"

	switch {
	case bytes.HasPrefix(start, []byte{0x1f, 0x8b}):
		return unpack.TarGzip(ctx, root, archive, o)
	case isZstd || isSkippableFrame:
		return unpack.TarZstd(ctx, root, archive, o)
	}
	err := unpack.Tar(ctx, root, archive, o)
	if errors.Is(err, tar.ErrHeader) {
		return fmt.Errorf("%w (allowed: a tar archive, plain or compressed with gzip or zstd)", err)
	}
	return err
}

// keepFree returns an unpack.Options.Reserve that leaves room on dir's disk for the slave's journal.
// The store's limit may exceed the free space, and each concurrent pull may use all of that limit.
func keepFree(dir string) func(n int64) error {
	const checkEvery, mostKept = 1 << 20, 256 << 20
	var unchecked int64
	return func(n int64) error {
		if unchecked += n; unchecked < checkEvery {
			return nil
		}
		unchecked = 0

		free, total := osfile.Space(dir)
		if kept := min(mostKept, total/20); free < kept {
			return fmt.Errorf("%w: %d MiB of the slave's disk must stay free", syscall.ENOSPC, kept>>20)
		}
		return nil
	}
}
