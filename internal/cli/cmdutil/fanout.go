package cmdutil

import (
	"bytes"
	"io"
	"slices"
	"sync"
)

const (
	// maxInputLag is how many bytes the slowest reader of a Fanout may be behind the fastest, which then
	// waits. Tasks often take turns: one waits for another, which first reads all of its input.
	maxInputLag = 64 << 20

	fanoutChunk = 32 << 10
)

// A Fanout gives each of several readers all of one input. It reads no further than the fastest asks.
type Fanout struct {
	from io.Reader

	mu      sync.Mutex
	changed sync.Cond
	readers []*fanoutReader
	held    bytes.Buffer // the end of what was read, from the slowest reader's place on
	total   int64        // the bytes read
	reading bool         // a goroutine is in from.Read
	end     error        // why there is no more
}

// NewFanout returns a Fanout of from, which it may never stop reading.
func NewFanout(from io.Reader) *Fanout {
	f := &Fanout{from: from}
	f.changed.L = &f.mu
	return f
}

// IsConsumed reports whether some of the input has been read.
func (f *Fanout) IsConsumed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.total > 0
}

// NewReader returns a reader of the whole input, unless that is consumed. Closing it interrupts its
// Read, and lets the others go on.
func (f *Fanout) NewReader() (r io.ReadCloser, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.total > 0 {
		return nil, false
	}
	reader := &fanoutReader{Fanout: f}
	f.readers = append(f.readers, reader)
	return reader, true
}

func (f *Fanout) readChunk() {
	chunk := make([]byte, fanoutChunk)
	n, err := f.from.Read(chunk)

	f.mu.Lock()
	defer f.mu.Unlock()
	f.held.Write(chunk[:n])
	f.total += int64(n)
	f.end = err
	f.reading = false
	f.changed.Broadcast()
}

// dropRead frees what all readers have read.
func (f *Fanout) dropRead() {
	slowest := f.total
	for _, r := range f.readers {
		slowest = min(slowest, r.offset)
	}
	if read := f.held.Len() - int(f.total-slowest); read > 0 {
		f.held.Next(read)
		f.changed.Broadcast()
	}
}

type fanoutReader struct {
	*Fanout
	offset int64
	closed bool
}

func (r *fanoutReader) Read(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for !r.closed && r.offset == r.total && r.end == nil {
		if !r.reading && r.held.Len() < maxInputLag {
			r.reading = true
			go r.readChunk() // so that Close need not wait for the input
		}
		r.changed.Wait()
	}

	unread := int(r.total - r.offset)
	switch {
	case r.closed:
		return 0, io.ErrClosedPipe
	case unread == 0:
		return 0, r.end
	}
	n := copy(b, r.held.Bytes()[r.held.Len()-unread:])
	r.offset += int64(n)
	r.dropRead()
	return n, nil
}

func (r *fanoutReader) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	r.readers = slices.DeleteFunc(r.readers, func(other *fanoutReader) bool { return other == r })
	r.dropRead()
	r.changed.Broadcast()
	return nil
}
