package image

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/meros-project/meros/internal/storage/unpack"
)

// A sizedReader gives package unpack the size against which to judge the compression ratio.
type sizedReader struct {
	*bufio.Reader
	size int64
}

func (r sizedReader) Size() int64 { return r.size }

// untar unpacks a tar archive of size bytes, whose first bytes say how it is compressed. It may read
// past the archive's end.
func untar(ctx context.Context, root *os.Root, r io.Reader, size int64, o unpack.Options) error {
	archive := sizedReader{bufio.NewReaderSize(r, 64<<10), size}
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
