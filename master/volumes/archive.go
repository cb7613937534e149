package volumes

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/meros-project/meros/internal/api/volumeapi"
	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/storage/volumetar"
)

// readGrace is how long an interrupted call waits for a Read of the caller's reader to return.
const readGrace = time.Second

// An archive is the uncompressed input of a restore.
type archive struct {
	io.Reader
	summary *volumetar.Summary // nil for a stream, which can be read only once
	size    *int64             // likewise
}

// openArchive checks all of a reader that can seek, and the start of any other. Reads fail once ctx ends.
func (c *call) openArchive(ctx context.Context, in io.Reader, v *volumeapi.Volume) (a archive, err error) {
	if rewind := rewinder(in); rewind != nil {
		plain, err := openTar(ctx, in)
		if err != nil {
			return a, err
		}
		counted := c.count(plain, Progress{Phase: Checking, Path: v.Path, Total: unknownBytes})
		summary, err := volumetar.Check(ctx, counted, v.SizeInBytes())
		if err != nil {
			return a, err
		}
		if err := rewind(); err != nil {
			return a, err
		}
		a.summary, a.size = &summary, &counted.Bytes
	}

	a.Reader, err = openTar(ctx, in)
	return a, err
}

// rewinder returns a function that takes a reader back to its present position, or nil.
func rewinder(in io.Reader) func() error {
	if f, isFile := in.(*os.File); isFile { // a device may only pretend to seek
		if st, err := f.Stat(); err != nil || !st.Mode().IsRegular() {
			return nil
		}
	}
	seeker, seeks := in.(io.Seeker)
	if !seeks {
		return nil
	}
	start, err := seeker.Seek(0, io.SeekCurrent)
	if err != nil {
		return nil
	}
	return func() error {
		_, err := seeker.Seek(start, io.SeekStart)
		return err
	}
}

func openTar(ctx context.Context, in io.Reader) (io.Reader, error) {
	plain, err := volumetar.Decompress(&interruptibleReader{ctx: ctx, from: in, buffer: make([]byte, 256<<10)})
	if err == nil {
		plain, err = volumetar.CheckStart(plain)
	}
	if err != nil {
		return nil, fmt.Errorf("%w (allowed: a tar archive, plain or gzipped)", err)
	}
	return plain, nil
}

// An interruptibleReader fails when ctx ends, even though a read of standard input may never return.
type interruptibleReader struct {
	ctx    context.Context
	from   io.Reader
	buffer []byte // its own, because an abandoned read may still write to it
	unread []byte
	err    error
}

func (r *interruptibleReader) Read(b []byte) (int, error) {
	if len(r.unread) == 0 && r.err == nil {
		r.unread, r.err = r.fill()
	}
	if len(r.unread) == 0 {
		return 0, r.err
	}
	n := copy(b, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

func (r *interruptibleReader) fill() ([]byte, error) {
	if err := r.ctx.Err(); err != nil {
		return nil, err
	}

	var n int
	var panicked any
	err := fmt.Errorf("the archive's reader %w", goexit.ErrExited) // unless Read returns
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { panicked = recover() }()
		n, err = r.from.Read(r.buffer)
	}()

	select {
	case <-done:
	case <-r.ctx.Done():
		select {
		case <-done:
		case <-time.After(readGrace):
			return nil, r.ctx.Err()
		}
	}
	if panicked != nil {
		panic(panicked) // where the caller can recover it
	}
	return r.buffer[:n], err
}
