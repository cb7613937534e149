package transport

import (
	"math/bits"
	"sync"
)

// Buffers are pooled by size, in powers of two from 4 KiB to MaxFrame. In one pool for all sizes, a
// large frame would mostly draw a small buffer.
const (
	smallestBuffer = 4 << 10
	bufferClasses  = 11
)

var buffers [bufferClasses]sync.Pool

// getBuffer returns an empty buffer with room for n bytes.
func getBuffer(n int) []byte {
	class := bits.Len(uint(max(n-1, 0) / smallestBuffer))
	if class >= bufferClasses {
		return make([]byte, 0, n)
	}
	if b, ok := buffers[class].Get().(*[]byte); ok {
		return (*b)[:0]
	}
	return make([]byte, 0, smallestBuffer<<class)
}

func putBuffer(b []byte) {
	if class := bits.Len(uint(cap(b)/smallestBuffer)) - 1; class >= 0 && class < bufferClasses {
		buffers[class].Put(&b)
	}
}

// growBuffer returns b's content with room for n more bytes. The caller must not use b again.
func growBuffer(b []byte, n int) []byte {
	if n <= cap(b)-len(b) {
		return b
	}
	grown := append(getBuffer(len(b)+n), b...)
	putBuffer(b)
	return grown
}
