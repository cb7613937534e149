package work

import (
	"errors"
	"io"
	"sync"

	"github.com/meros-project/meros/internal/proto/stream"
)

// keptInputBytes is more than can be on the way to a task: a window to its slave, and one from there.
const keptInputBytes = 4 * stream.InputWindow

// A keptInput keeps the latest of what was read, so that a new session can send it again.
type keptInput struct {
	reading sync.Mutex // guards from; the reader of a session that has ended may still wait there
	from    io.Reader

	mu   sync.Mutex
	kept []byte
	read int64 // where kept ends
	err  error // what follows it
}

// progress returns how much was read, and whether that is all.
func (k *keptInput) progress() (read int64, ended bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.read, k.err != nil
}

func (k *keptInput) readerFrom(offset int64) io.Reader { return &keptReader{k, offset} }

// A keptReader is one session's position in a keptInput.
type keptReader struct {
	*keptInput
	at int64
}

func (r *keptReader) Read(b []byte) (int, error) {
	if n, err := r.readKept(b); n > 0 || err != nil {
		return n, err
	}

	r.reading.Lock()
	defer r.reading.Unlock()
	if n, err := r.readKept(b); n > 0 || err != nil { // another reader has added to it
		return n, err
	}
	n, err := r.from.Read(b)

	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.kept) > 2*keptInputBytes {
		r.kept = r.kept[:copy(r.kept, r.kept[len(r.kept)-keptInputBytes:])]
	}
	r.kept = append(r.kept, b[:n]...)
	r.err = err
	r.read += int64(n)
	r.at = r.read
	return n, err
}

// readKept returns 0 and no error if the reader has had all that was read so far.
func (r *keptReader) readKept(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch behind := r.read - r.at; {
	case behind == 0:
		return 0, r.err
	case behind < 0 || behind > int64(len(r.kept)):
		return 0, errors.New("the command has got other input than was sent from here")
	default:
		n := copy(b, r.kept[len(r.kept)-int(behind):])
		r.at += int64(n)
		return n, nil
	}
}
