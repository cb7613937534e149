package shareddir

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/meros-project/meros/internal/base/silence"
)

const (
	// readAhead makes the goroutine of each read cheap beside its copying.
	readAhead = 256 << 10
	// glanceSilence is how long a check may delay a node's start.
	glanceSilence = 2 * time.Second
)

// Glance is os.Stat for a check that a start can do without. It gives up after two seconds.
func Glance(path string) (fs.FileInfo, error) {
	ctx, cancel := silence.Limit(context.Background(), glanceSilence)
	defer cancel()
	return Do(ctx, path, func(context.Context) (fs.FileInfo, error) { return os.Stat(path) })
}

// A File is open for reading, until the context of Open ends. It is not safe for concurrent use.
type File struct {
	ctx  context.Context
	dir  string
	file *os.File
	size int64

	buffer []byte
	unread []byte // the rest of buffer
	err    error  // of the last read into buffer, which may still be in progress
}

// Open opens a name in dir, for reading from an offset.
func Open(ctx context.Context, dir, name string, offset int64) (*File, error) {
	return Read(ctx, dir, name, func(context.Context) (*File, error) {
		file, err := os.Open(filepath.Join(dir, filepath.FromSlash(name)))
		if err != nil {
			return nil, err
		}

		info, err := file.Stat()
		if err == nil && offset != 0 {
			_, err = file.Seek(offset, io.SeekStart)
		}
		if err != nil {
			return nil, errors.Join(err, file.Close())
		}
		return &File{ctx: ctx, dir: dir, file: file, size: info.Size()}, nil
	})
}

// Size returns the length that the file had when it was opened.
func (f *File) Size() int64 { return f.size }

// Read implements io.Reader.
func (f *File) Read(p []byte) (int, error) {
	if len(f.unread) == 0 && f.err == nil {
		f.fill()
	}
	if len(f.unread) == 0 {
		return 0, f.err
	}

	n := copy(p, f.unread)
	f.unread = f.unread[n:]
	return n, nil
}

func (f *File) fill() {
	if f.buffer == nil {
		f.buffer = make([]byte, min(f.size+1, readAhead))
	}

	var n int
	n, f.err = Do(f.ctx, f.dir, func(context.Context) (int, error) { return io.ReadFull(f.file, f.buffer) })
	if f.err == io.ErrUnexpectedEOF {
		f.err = io.EOF
	}
	f.unread = f.buffer[:n]
}

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(p []byte, offset int64) (int, error) {
	own := make([]byte, len(p))
	n, err := Do(f.ctx, f.dir, func(context.Context) (int, error) { return f.file.ReadAt(own, offset) })
	return copy(p, own[:n]), err
}

// Close closes the file, in the background if that takes long.
func (f *File) Close() error {
	f.unread = nil
	f.err = fs.ErrClosed

	closed := make(chan error, 1)
	go func() { closed <- f.file.Close() }()
	select {
	case err := <-closed:
		return err
	case <-time.After(grace):
		return nil
	}
}
