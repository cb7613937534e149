package envelope

import (
	"bytes"
	"compress/flate"
	"io"
)

// maxStoredBatch is the size up to which a batch is not worth a compressor.
const maxStoredBatch = 8 << 10

// storedHeader begins a DEFLATE stream that is one block of n bytes without compression.
func storedHeader(n int) []byte { return []byte{1, byte(n), byte(n >> 8), ^byte(n), ^byte(n >> 8)} }

const storedHeaderBytes = 5

// A Compressor packs the batches of children. Its first large one allocates about 1 MiB, so reuse it.
// The zero value is ready.
type Compressor struct{ w *flate.Writer }

func (c *Compressor) deflate(plain []byte) []byte {
	if len(plain) < maxStoredBatch {
		return append(storedHeader(len(plain)), plain...)
	}
	if c.w == nil {
		c.w, _ = flate.NewWriter(nil, flate.DefaultCompression) // the level is valid
	}
	var packed bytes.Buffer
	c.w.Reset(&packed)
	_, _ = c.w.Write(plain) // a Buffer never fails
	_ = c.w.Close()
	return packed.Bytes()
}

func inflate(batch []byte) ([]byte, error) {
	if n := len(batch) - storedHeaderBytes; n >= 0 && n < maxStoredBatch && bytes.HasPrefix(batch, storedHeader(n)) {
		return batch[storedHeaderBytes:], nil // a reader would allocate 40 KiB
	}
	return io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(batch)), maxBatchBytes))
}
