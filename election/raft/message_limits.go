package raft

import (
	"fmt"
	"net"
	"time"

	"github.com/meros-project/meros/internal/base/msgpackhead"
)

// Limits of one raft message. The largest is an AppendEntries of maxPartBytes.
const (
	maxMessage  = 8 << 20
	maxBlob     = 1 << 20 // a string or byte string
	maxElements = 1 << 10 // an array or map
	maxDepth    = 8
)

const rpcInstallSnapshot = 2 // its request is followed by Size bytes of snapshot

// A scanError says why a message was refused.
type scanError struct{ why string }

func (e scanError) Error() string { return "raft: refused message: " + e.why }

// errFieldName closes a gap: the decoder accepts an array of small numbers as a string, so a
// message could name a field in a way that the scanner does not read.
var errFieldName = scanError{"a field name is not a string"}

// A scanner follows a stream of msgpack values without recursion or allocation. It fails before a
// decoder that gets the same bytes could allocate more than the limits above.
type scanner struct {
	requests    bool  // each value is preceded by a type byte
	maxSnapshot int64 // the largest body of an InstallSnapshot

	started bool  // inside a message
	kind    byte  // of the request
	total   int   // bytes of the message so far, and those declared
	body    int64 // bytes of snapshot that follow the message; negative until the message ends

	depth  int
	left   [maxDepth]int  // values left in each open array or map
	isMap  [maxDepth]bool // the container is a map; a key is next when left is even
	length [8]byte        // of the header being read
	need   int            // bytes of it still missing
	have   int
	head   msgpackhead.Head
	skip   int // bytes of payload left

	key     [8]byte // the last string seen at depth 1, cut to eight bytes
	keyLen  int
	isKey   bool // the payload being skipped is a key of the outermost map
	atSize  bool // the next value is the field Size
	sizeSet bool
}

// feed scans the next bytes of the stream. After an error the scanner must not be used again.
func (s *scanner) feed(p []byte) error {
	for len(p) > 0 {
		switch {
		case s.body > 0:
			n := min(int64(len(p)), s.body)
			s.body -= n
			p = p[n:]
		case s.skip > 0:
			n := min(len(p), s.skip)
			if s.isKey {
				for _, b := range p[:n] {
					if s.keyLen < len(s.key) {
						s.key[s.keyLen] = b
					}
					s.keyLen++
				}
			}
			s.skip -= n
			p = p[n:]
			if s.skip == 0 {
				s.endBlob()
			}
		case s.need > 0:
			s.length[s.have] = p[0]
			s.have++
			s.need--
			p = p[1:]
			if s.need == 0 {
				if err := s.endHeader(); err != nil {
					return err
				}
			}
		default:
			if err := s.readFirstByte(p[0]); err != nil {
				return err
			}
			p = p[1:]
		}
	}
	return nil
}

func (s *scanner) countBytes(n int) error {
	s.total += n
	if s.total > maxMessage {
		return scanError{fmt.Sprintf("it has more than %d bytes", maxMessage)}
	}
	return nil
}

// readFirstByte handles the first byte of a message or a value.
func (s *scanner) readFirstByte(b byte) error {
	if !s.started {
		s.started, s.total, s.depth, s.sizeSet = true, 0, 0, false
		if s.requests {
			s.kind = b
			if b > 4 {
				return scanError{fmt.Sprintf("its type is %d, allowed is 0 to 4", b)}
			}
			return nil
		}
	}
	if err := s.countBytes(1); err != nil {
		return err
	}
	s.head = msgpackhead.Of(b)
	if s.head.Kind == msgpackhead.Invalid || s.head.Kind == msgpackhead.Ext {
		return scanError{fmt.Sprintf("value of kind 0x%02x, which raft does not use", b)}
	}
	s.have, s.need = 0, int(s.head.Width)
	if s.need == 0 {
		return s.endHeader()
	}
	return s.countBytes(s.need)
}

// endHeader handles a type byte whose length or number has been read.
func (s *scanner) endHeader() error {
	switch n := s.head.Number(s.length[:s.have]); s.head.Kind {
	case msgpackhead.Bytes:
		return s.beginBlob(int(n))
	case msgpackhead.Array, msgpackhead.Map:
		return s.beginContainer(int(n), s.head.Kind == msgpackhead.Map)
	case msgpackhead.Int, msgpackhead.Uint:
		return s.endScalar(n, true)
	}
	return s.endScalar(0, false)
}

// atKey reports whether the value that begins or ends now is a key of the outermost map.
func (s *scanner) atKey() bool { return s.depth == 1 && s.isMap[0] && s.left[0]%2 == 0 }

// beginBlob starts a string or byte string of n bytes.
func (s *scanner) beginBlob(n int) error {
	if n > maxBlob {
		return scanError{fmt.Sprintf("a string of %d bytes, at most %d are allowed", n, maxBlob)}
	}
	if err := s.countBytes(n); err != nil {
		return err
	}
	s.isKey = s.atKey()
	if s.isKey {
		s.keyLen = 0
	}
	if s.atSize {
		return scanError{"its size is not a number"}
	}
	s.skip = n
	if n == 0 {
		s.endBlob()
	}
	return nil
}

func (s *scanner) endBlob() {
	if s.isKey {
		s.atSize = s.requests && s.kind == rpcInstallSnapshot && string(s.key[:min(s.keyLen, len(s.key))]) == "Size"
		s.isKey = false
	}
	s.endValue()
}

// beginContainer starts an array or a map of n elements.
func (s *scanner) beginContainer(n int, isMap bool) error {
	if n > maxElements {
		return scanError{fmt.Sprintf("%d elements, at most %d are allowed", n, maxElements)}
	}
	if s.atKey() {
		return errFieldName
	}
	if s.atSize {
		return scanError{"its size is not a number"}
	}
	if s.requests && s.depth == 0 && !isMap {
		return scanError{"it is an array, not a map"} // the decoder would take the fields by position, Size among them
	}
	if n == 0 {
		s.endValue()
		return nil
	}
	if s.depth == maxDepth {
		return scanError{fmt.Sprintf("it is nested deeper than %d", maxDepth)}
	}
	if isMap {
		n *= 2
	}
	s.left[s.depth], s.isMap[s.depth] = n, isMap
	s.depth++
	return nil
}

// endScalar completes a value without a payload. v is meaningful if isInt is true.
func (s *scanner) endScalar(v int64, isInt bool) error {
	if s.atKey() {
		return errFieldName
	}
	if s.atSize {
		switch {
		case s.sizeSet:
			return scanError{"its size is given twice"}
		case !isInt || v < 0 || v > s.maxSnapshot:
			return scanError{fmt.Sprintf("a snapshot of %d bytes, allowed is 0 to %d", v, s.maxSnapshot)}
		}
		s.atSize, s.sizeSet = false, true
		s.expectBody(v)
	}
	s.endValue()
	return nil
}

// expectBody records that n raw bytes follow the message.
func (s *scanner) expectBody(n int64) { s.body = -n }

// endValue completes a value, and every container and message that ends with it.
func (s *scanner) endValue() {
	for s.depth > 0 {
		s.left[s.depth-1]--
		if s.left[s.depth-1] > 0 {
			return
		}
		s.depth--
	}
	s.started = false
	s.body = -s.body
}

// maxSnapshotSilence bounds a pause within a snapshot. The library reads it without a deadline, and
// neither votes nor appends meanwhile.
const maxSnapshotSilence = 15 * time.Second

// A scannedConn closes itself at the first byte that its scanner refuses, and when a snapshot stalls.
type scannedConn struct {
	net.Conn
	scan    scanner
	refused func(error)
}

func (c *scannedConn) Read(p []byte) (int, error) {
	if inSnapshot := c.scan.body > 0; inSnapshot {
		defer time.AfterFunc(maxSnapshotSilence, func() { _ = c.Conn.Close() }).Stop()
	}
	n, err := c.Conn.Read(p)
	if scanErr := c.scan.feed(p[:n]); scanErr != nil {
		_ = c.Conn.Close()
		if c.refused != nil {
			c.refused(scanErr)
		}
		return 0, scanErr
	}
	return n, err
}
