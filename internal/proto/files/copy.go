package files

import (
	"bytes"
	"cmp"
	"io"
	"sync"
	"sync/atomic"
)

type chunk struct {
	data [256 << 10]byte
	size int
}

var chunks = sync.Pool{New: func() any { return new(chunk) }}

// Copy is io.Copy, but writes on another goroutine while it reads ahead. Checking a digest and
// writing a file each take most of a core.
func Copy(w io.Writer, r io.Reader) (written int64, err error) {
	if small, inMemory := r.(*bytes.Reader); inMemory {
		return small.WriteTo(w)
	}
	var failed atomic.Bool
	full, result := make(chan *chunk, 4), make(chan error)
	go func() {
		var err error
		for c := range full {
			if err == nil && c.size > 0 {
				var n int
				n, err = w.Write(c.data[:c.size])
				written += int64(n)
				failed.Store(err != nil)
			}
			chunks.Put(c)
		}
		result <- err
	}()
	for err == nil && !failed.Load() {
		c := chunks.Get().(*chunk)
		c.size, err = r.Read(c.data[:])
		full <- c
	}
	close(full)
	if err == io.EOF {
		err = nil
	}
	err = cmp.Or(<-result, err)
	return written, err
}
