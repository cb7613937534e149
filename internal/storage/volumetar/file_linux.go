package volumetar

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// KeepsAttributes is true where this package reads and sets extended attributes.
const KeepsAttributes = true

// maxAttribute is the kernel's limit on a value, and on the list of a file's names.
const maxAttribute = 64 << 10

// readSized calls read with a buffer that suits most files, and again if that is too small.
func readSized(read func([]byte) (int, error)) (string, error) {
	buf := make([]byte, 256)
	n, err := read(buf)
	if errors.Is(err, unix.ERANGE) {
		buf = make([]byte, maxAttribute)
		n, err = read(buf)
	}
	if err != nil {
		return "", err
	}
	return string(buf[:n]), nil
}

func listAttributes(f *os.File) ([]string, error) {
	names, err := readSized(func(b []byte) (int, error) { return unix.Flistxattr(int(f.Fd()), b) })
	if errors.Is(err, errors.ErrUnsupported) {
		return nil, nil
	}
	return strings.FieldsFunc(names, func(r rune) bool { return r == 0 }), err
}

func getAttribute(f *os.File, name string) (value string, found bool, err error) {
	value, err = readSized(func(b []byte) (int, error) { return unix.Fgetxattr(int(f.Fd()), name, b) })
	if errors.Is(err, unix.ENODATA) {
		return "", false, nil
	}
	return value, err == nil, err
}

func setAttribute(f *os.File, name, value string) error {
	return unix.Fsetxattr(int(f.Fd()), name, []byte(value), 0)
}

// nextData returns the first extent of data at or after an offset. It is empty if only a hole is left.
func nextData(f *os.File, from, size int64) extent {
	start, err := f.Seek(from, unix.SEEK_DATA)
	if errors.Is(err, unix.ENXIO) {
		return extent{size, size}
	}
	if err != nil {
		return extent{from, size}
	}
	end, err := f.Seek(start, unix.SEEK_HOLE)
	if err != nil || end <= start {
		end = size
	}
	return extent{min(start, size), min(end, size)}
}

// UsedBytes returns the size of a regular file without its holes.
func UsedBytes(info fs.FileInfo) int64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return min(info.Size(), st.Blocks*512)
	}
	return info.Size()
}
