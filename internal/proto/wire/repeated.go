package wire

import (
	"bytes"
	"io"
)

// repeated is the last value of those that come again and again, such as the resources of the tasks of a launch, and how it is written: values that
// are shared do not change, so one at the same place is written the same. It lasts as long as a Writer, and so keeps no place from being used anew.
type repeated[T any] struct {
	at    *T // the first of n
	n     int
	bytes []byte
}

// again writes the n values at at if they are those that were kept.
func (r *repeated[T]) again(c *codec, at *T, n int) bool {
	if r.at != at || r.n != n || c.err != nil {
		return false
	}
	c.out.b = append(c.out.b, r.bytes...)
	return true
}

// keep remembers that what is written from from on are the n values at at, unless it is long.
func (r *repeated[T]) keep(c *codec, at *T, n, from int) {
	if c.err != nil || len(c.out.b)-from > textWindow {
		r.at = nil
		return
	}
	r.at, r.n = at, n
	r.bytes = append(r.bytes[:0], c.out.b[from:]...)
}

func (r *repeated[T]) forget() { r.at = nil }

// lastRead is the reader's counterpart of repeated: the last such value, and the bytes that it was
// read from. The tasks of a batch then share one copy of it.
type lastRead[T any] struct {
	value T
	from  []byte
}

// again reads the value into v if its bytes come next.
func (r *lastRead[T]) again(c *codec, v *T) bool {
	if c.left <= 0 || len(r.from) == 0 || !bytes.HasPrefix(c.b[c.at():], r.from) {
		return false
	}
	c.left--
	_, err := c.in.Seek(int64(len(r.from)), io.SeekCurrent)
	c.did(err)
	*v = r.value
	return true
}

// keep remembers that v was read from the bytes since at.
func (r *lastRead[T]) keep(c *codec, v T, at int) {
	if c.err == nil {
		r.value, r.from = v, c.b[at:c.at()]
	}
}

// sharedList is list for elements that never change and often repeat.
func sharedList[S ~[]T, T any](c *codec, v *S, wrote *repeated[T], read *lastRead[S], f func(*codec, *T)) {
	switch {
	case c.enc && len(*v) == 0:
		list(c, v, f)
	case c.enc:
		if from := len(c.out.b); !wrote.again(c, &(*v)[0], len(*v)) {
			list(c, v, f)
			wrote.keep(c, &(*v)[0], len(*v), from)
		}
	case !read.again(c, v):
		at := c.at()
		list(c, v, f)
		if len(*v) > 0 { // an empty list between two equal ones must not separate them
			read.keep(c, *v, at)
		}
	}
}
