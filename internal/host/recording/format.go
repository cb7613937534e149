package recording

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	"github.com/meros-project/meros/offer"
)

const (
	magic      = "MEROSREC"
	version    = 3
	blockSize  = 8 << 20 // what is written at once: much of what a write costs, it costs once, in the kernel and in Go's scheduler
	readBuffer = 64 << 10
	maxBody    = 16 << 20 // of one block
	maxEntry   = 12 << 20
	maxHeader  = 64 << 10
	maxImage   = 4 << 30
	blockFrame = 8
)

// The kinds of blocks.
const (
	blockHeader = 'H'
	blockPart   = 'C'
	blockEvents = 'E'
	blockEnd    = 'X'
	blockPad    = 'P'
)

// The kinds of entries in a block of events.
const (
	entryEvent = iota // an event with its encoding
	entryFrame        // what came over a connection at once; no event yet
	entryFirst        // events that are the first messages of a frame
	entryNext         // events that are the next messages of that frame
)

// A Header says what a file holds.
type Header struct {
	Build      string          `json:"build"`   // fingerprint of the types in the checkpoint
	Version    string          `json:"version"` // of the program, for people
	Cluster    offer.ClusterID `json:"cluster"`
	Reign      uint64          `json:"reign"`
	Master     string          `json:"master"`
	File       int             `json:"file"` // counts the files of the reign, from 1
	At         time.Time       `json:"at"`   // of the checkpoint
	Checkpoint int64           `json:"checkpoint"`
	Gap        string          `json:"gap,omitempty"` // why events before this file are missing, if some of the reign's are
	Missed     uint64          `json:"missed,omitempty"`
}

// ErrFormat is returned for what is not a recording, or whose beginning is damaged.
var ErrFormat = errors.New("recording: not a recording that this program can read")

// appendBlock appends a body as one block.
func appendBlock(b, body []byte) []byte {
	from := len(b)
	b = append(append(b, make([]byte, blockFrame)...), body...)
	frame(b[from:])
	return b
}

// frame fills in the first bytes of a block, which were left for it, and returns it.
func frame(block []byte) []byte { return frameWith(block, checksum(0, block[blockFrame:])) }

// frameWith is frame for who has the checksum of the body.
func frameWith(block []byte, sum uint32) []byte {
	binary.LittleEndian.PutUint32(block, uint32(len(block)-blockFrame))
	binary.LittleEndian.PutUint32(block[4:], sum)
	return block
}

// checksum adds bytes to a sum, which begins at zero. Of the two polynomials that processors help with, Go has wide vectors for this one.
func checksum(sum uint32, b []byte) uint32 { return crc32.Update(sum, crc32.IEEETable, b) }

// beginning is what stands before the checkpoint. Blanks after the header make it whole sectors.
func beginning(h *Header) ([]byte, error) {
	text, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}
	b, body := append([]byte(magic), version), append([]byte{blockHeader}, text...)
	blanks := -(len(b) + blockFrame + len(body)) & (sector - 1)
	return appendBlock(b, append(body, bytes.Repeat([]byte{' '}, blanks)...)), nil
}

// parts makes blocks of a checkpoint while it is encoded. All but the last have blockSize bytes, so that they are written as they lie.
type parts struct {
	spare  func() []byte
	blocks [][]byte
	size   int64 // of the checkpoint
}

func (p *parts) add(b []byte) {
	p.size += int64(len(b))
	for len(b) > 0 {
		if n := len(p.blocks); n == 0 || len(p.blocks[n-1]) == blockSize {
			p.blocks = append(p.blocks, append(p.spare()[:blockFrame], blockPart))
		}
		last := &p.blocks[len(p.blocks)-1]
		n := min(len(b), blockSize-len(*last))
		*last, b = append(*last, b[:n]...), b[n:]
	}
}

// blocks reads blocks one after the other.
type blocks struct {
	r    io.Reader
	at   int64 // in the file
	body []byte
}

// errTorn says that the rest of a file is not a whole block: the writer died, or the file is damaged.
type errTorn struct {
	at  int64
	why string
}

func (e *errTorn) Error() string {
	return fmt.Sprintf("cut off or damaged at byte %d: %s", e.at, e.why)
}

// next returns the body of the next block, good until the one after it; io.EOF at the end of the file.
func (b *blocks) next(limit int) ([]byte, error) {
	var frame [blockFrame]byte
	switch n, err := io.ReadFull(b.r, frame[:]); {
	case err == io.EOF:
		return nil, io.EOF
	case err == io.ErrUnexpectedEOF:
		return nil, &errTorn{b.at, fmt.Sprintf("%d bytes of a block's beginning", n)}
	case err != nil:
		return nil, err
	}
	size := int64(binary.LittleEndian.Uint32(frame[:]))
	if size == 0 || size > int64(limit) {
		return nil, &errTorn{b.at, fmt.Sprintf("a block of %d bytes (allowed: 1 to %d)", size, limit)}
	}
	b.body = b.body[:0]
	for int64(len(b.body)) < size { // memory follows what is there, not what is declared
		n := min(int(size)-len(b.body), max(readBuffer, len(b.body)))
		from := len(b.body)
		b.body = append(b.body, make([]byte, n)...)
		if _, err := io.ReadFull(b.r, b.body[from:]); err != nil {
			if err == io.EOF || err == io.ErrUnexpectedEOF {
				return nil, &errTorn{b.at, "the end of a block is missing"}
			}
			return nil, err
		}
	}
	if checksum(0, b.body) != binary.LittleEndian.Uint32(frame[4:]) {
		return nil, &errTorn{b.at, "a wrong checksum"}
	}
	b.at += blockFrame + size
	return b.body, nil
}
