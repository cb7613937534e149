package volumetar

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"os"
	"path"
	"strconv"
)

const (
	tarBlock = 512
	// maxExtents keeps a file's map of extents below the 1 MiB that package tar reads.
	maxExtents = 20_000
)

// An extent is a range of a file that holds data.
type extent struct{ start, end int64 }

// A Writer writes a tar archive.
type Writer struct {
	w   io.Writer
	buf []byte
}

// NewWriter returns a Writer. It makes small writes, so w should be buffered.
func NewWriter(w io.Writer) *Writer { return &Writer{w: w, buf: make([]byte, 64<<10)} }

// Add writes an entry with the first h.Size bytes of f, which may be nil if there are none. It returns
// how many of those are data and not holes. It may change h.
func (w *Writer) Add(h *tar.Header, f *os.File) (data int64, err error) {
	extents := dataExtents(f, h.Size, maxExtents)
	for _, e := range extents {
		data += e.end - e.start
	}
	if data < h.Size {
		err = w.writeSparseHeader(h, extents, data)
	} else {
		err = tar.NewWriter(w.w).WriteHeader(h)
	}
	if err != nil {
		return 0, err
	}
	for _, e := range extents {
		// The header has promised a size, so a file that shrinks meanwhile is padded.
		content := io.MultiReader(io.NewSectionReader(f, e.start, e.end-e.start), zeros{})
		if _, err := io.CopyBuffer(w.w, io.LimitReader(content, e.end-e.start), w.buf); err != nil {
			return 0, err
		}
	}
	_, err = w.w.Write(padding(data))
	return data, err
}

// Close writes the end marker.
func (w *Writer) Close() error { return tar.NewWriter(w.w).Close() }

func padding(size int64) []byte { return zeroBlock[:-size&(tarBlock-1)] }

type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

// dataExtents returns at most limit extents that cover the data of a file. If it has more, the
// smallest holes count as data.
func dataExtents(f *os.File, size int64, limit int) (extents []extent) {
	smallestHole := int64(1)
	add := func(e extent) {
		if last := len(extents) - 1; last >= 0 && e.start-extents[last].end < smallestHole {
			extents[last].end = e.end
		} else {
			extents = append(extents, e)
		}
	}
	for offset := int64(0); offset < size; {
		next := nextData(f, offset, size)
		offset = next.end
		if next.end > next.start {
			add(next)
		}
		for len(extents) > limit {
			smallestHole *= 2
			before := extents
			extents = extents[:0]
			for _, e := range before {
				add(e)
			}
		}
	}
	return extents
}

// writeSparseHeader writes the header and the map of a sparse entry. Package tar reads such entries,
// but drops their records when it writes. They pass it under other keys of the same length, which sort
// before all the rest.
func (w *Writer) writeSparseHeader(h *tar.Header, extents []extent, data int64) error {
	const disguised, actual = "GNU_sparse.", "GNU.sparse."
	list := fmt.Appendf(nil, "%d\n", len(extents)+1)
	for _, e := range extents {
		list = fmt.Appendf(list, "%d\n%d\n", e.start, e.end-e.start)
	}
	list = fmt.Appendf(list, "%d\n0\n", h.Size) // GNU tar needs this to restore a hole at the end
	list = append(list, padding(int64(len(list)))...)

	records := map[string]string{"major": "1", "minor": "0", "name": h.Name, "realsize": strconv.FormatInt(h.Size, 10)}
	for key, value := range records {
		setRecord(h, disguised+key, value)
	}
	// A tar that does not know the format must not put the raw entry in the file's place.
	h.Name = path.Join(path.Dir(h.Name), "GNUSparseFile.0", path.Base(h.Name))
	h.Size = int64(len(list)) + data
	var header bytes.Buffer
	if err := tar.NewWriter(&header).WriteHeader(h); err != nil {
		return err
	}
	rest := header.Bytes()[tarBlock:]
	for range records { // each is "LENGTH KEY=VALUE\n"
		digits, key, _ := bytes.Cut(rest, []byte(" "))
		length, err := strconv.Atoi(string(digits))
		if err != nil || !bytes.HasPrefix(key, []byte(disguised)) {
			return fmt.Errorf("write a sparse entry: unexpected PAX record %.40q", rest)
		}
		copy(key, actual)
		rest = rest[length:]
	}
	_, err := w.w.Write(append(header.Bytes(), list...))
	return err
}
