package volumetar

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

var errCutOff = errors.New("the archive is cut off")

// MaxEntries is how many files and directories may be restored into a volume of a size.
func MaxEntries(size int64) int { return int(min(10_000+size>>10, 4_000_000)) }

// TooLarge is the error for an archive that does not fit a volume of a size.
func TooLarge(size int64) error {
	return fmt.Errorf("the archive holds more than the volume's %.0f MiB: give the volume a larger size first", float64(size)/(1<<20))
}

// Decompress returns the content of r if it is gzipped, and otherwise r itself.
func Decompress(r io.Reader) (io.Reader, error) {
	in := bufio.NewReaderSize(r, 64<<10)
	magic, err := in.Peek(3)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if string(magic) != "\x1f\x8b\x08" {
		return in, nil
	}
	return gzip.NewReader(in)
}

// CheckStart refuses r unless it begins like a tar archive with entries. It returns a reader of all of r.
func CheckStart(r io.Reader) (io.Reader, error) {
	in := bufio.NewReaderSize(r, 64<<10)
	head, err := in.Peek(tarBlock)
	switch {
	case errors.Is(err, io.EOF):
		return nil, fmt.Errorf("it has %d bytes, so it is cut off or no tar archive", len(head))
	case err != nil:
		return nil, err
	case runLength(head, true) > 0: // zeros are an end marker, and also what a crash leaves of a file
		return nil, errors.New("the archive has no entries: it begins with zeros")
	}
	if _, err := tar.NewReader(bytes.NewReader(head)).Next(); errors.Is(err, tar.ErrHeader) {
		return nil, errors.New("it is no tar archive")
	}
	return in, nil
}

// CheckEnd reads what follows an archive's end marker, and refuses anything but padding.
func CheckEnd(r io.Reader) error {
	switch rest, err := io.ReadAll(io.LimitReader(r, 1<<20+1)); {
	case err != nil:
		return err
	case runLength(rest, true) < len(rest):
		return errors.New("data follow the end marker: the archive is damaged, or is several archives in one file")
	case len(rest) > 1<<20:
		return errors.New("more than 1 MiB follows the end of the archive")
	}
	return nil
}

// NewReader returns a reader that demands the end marker. Package tar by itself accepts an archive
// that is cut off between two entries.
func NewReader(r io.Reader) *tar.Reader { return tar.NewReader(endless{r}) }

// An endless reader fails at its end.
type endless struct{ r io.Reader }

func (e endless) Read(b []byte) (int, error) {
	n, err := e.r.Read(b)
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return n, errCutOff
	case !errors.Is(err, io.EOF):
		return n, err
	case n > 0:
		return n, nil
	}
	return 0, errCutOff
}

// A Summary describes an archive that Check has accepted.
type Summary struct {
	Data          int64 // bytes
	Holes         int64 // bytes
	HasAttributes bool
}

// Check reads a whole archive, and refuses one that is damaged or does not fit a volume of a size.
// Conflicts between entries show only when it is unpacked.
func Check(ctx context.Context, r io.Reader, size int64) (Summary, error) {
	var sum Summary
	var finder HoleFinder
	count := func(n int64) error {
		sum.Data += n
		if sum.Data > size {
			return TooLarge(size)
		}
		return nil
	}
	archive := NewReader(interruptible{ctx, r})
	for entries := 1; ; entries++ {
		h, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF):
			sum.Holes = finder.holes
			return sum, CheckEnd(r)
		case err != nil:
			return sum, err
		case entries > MaxEntries(size):
			return sum, fmt.Errorf("the archive has more than %d entries, the most that the volume's size allows", MaxEntries(size))
		case slices.Contains(strings.Split(h.Name, "/"), ".."):
			return sum, fmt.Errorf(`entry %.100q: has a name with ".."`, h.Name)
		}
		if attributes := AttributesOf(h, nil); len(attributes) > 0 {
			sum.HasAttributes = true
			sum.Data += int64(attributes.Size())
		}
		if h.Typeflag == tar.TypeLink || !h.FileInfo().Mode().IsRegular() {
			continue
		}
		if Sparse(h, size) {
			err = finder.Copy(ctx, archive, h.Size, func(data []byte, _ int64) error { return count(int64(len(data))) })
		} else {
			err = count(h.Size)
		}
		if err != nil {
			return sum, fmt.Errorf("entry %.100q: %w", h.Name, err)
		}
	}
}

type interruptible struct {
	ctx context.Context
	r   io.Reader
}

func (i interruptible) Read(b []byte) (int, error) {
	if err := i.ctx.Err(); err != nil {
		return 0, err
	}
	return i.r.Read(b)
}
