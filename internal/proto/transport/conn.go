package transport

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/offer"
)

// MaxFrame is the largest frame that is sent or accepted, in bytes, without its length field.
const MaxFrame = 4 << 20

const (
	headSize    = 5         // length and kind
	softFrame   = 256 << 10 // a batch that has reached this size is closed
	writeChunk  = 256 << 10 // written under one deadline
	readBuffer  = 2 << 10   // small: a process holds thousands of connections
	refuseFlush = time.Second
)

// The kinds of frames.
const (
	frameBatch   = 1
	frameRefusal = 2 // the sender closes, and says why
)

// ErrSlowConsumer closes a connection whose peer does not read fast enough: its queue is full, or a write took too long.
var ErrSlowConsumer = offer.Refuse(offer.ReasonSlowConsumer, "transport: the peer does not read fast enough")

// ConnConfig bounds a Conn. The zero value is meant to be used.
type ConnConfig struct {
	// MaxQueueBytes is how many encoded bytes may wait to be written, besides launches. It is a last
	// resort: senders slow down long before, see flow.go. Defaults to 72 MiB.
	MaxQueueBytes int
	// MaxLaunchBytes is MaxQueueBytes for launches, which a peer cannot provoke. Defaults to 320 MiB,
	// since one accept may have 128.
	MaxLaunchBytes int
	// MaxQueueMessages is how many messages may wait to be written. Defaults to a million.
	MaxQueueMessages int
	// Shed is asked about each message that is sent while the connection is congested, and returns
	// true to leave it out. It must not block or call the Conn. Defaults to keeping all.
	Shed func(m message.Message, queuedBytes int) bool
	// WriteTimeout is how long a write of up to 256 KiB may take. Defaults to 15 s.
	WriteTimeout time.Duration
	// FrameTimeout is how long a frame may take to arrive once its head has, for each 256 KiB. Defaults to 15 s.
	FrameTimeout time.Duration
	// HelloTimeout is how long the peer may take to send its first frame. Zero means for ever.
	HelloTimeout time.Duration
	// Unbatched sends each message in a frame and a write of its own: the denominator of the launch benchmark. Defaults to what the
	// net.Conn says, if it has a method Unbatched() bool, so that a Network can ask for it; else to false.
	Unbatched bool
	// Decoders, when not nil, bounds how many of the connections that share it decode a frame at the same time, by its capacity: thousands
	// that are woken together must not stand before everything else that has to run. Defaults to no bound.
	Decoders chan struct{}
	// KeepEncoded has Encoded tell the bytes of what Receive returns. Defaults to false.
	KeepEncoded bool
}

func (c ConnConfig) withDefaults() ConnConfig {
	if c.MaxQueueBytes <= 0 {
		c.MaxQueueBytes = 72 << 20
	}
	if c.MaxLaunchBytes <= 0 {
		c.MaxLaunchBytes = 320 << 20
	}
	if c.MaxQueueMessages <= 0 {
		c.MaxQueueMessages = 1_000_000
	}
	if c.WriteTimeout <= 0 {
		c.WriteTimeout = 15 * time.Second
	}
	if c.FrameTimeout <= 0 {
		c.FrameTimeout = 15 * time.Second
	}
	return c
}

// A Conn sends and receives messages over a net.Conn, which it owns. Receive is for one goroutine at a time; all else is safe for concurrent
// use. It has goroutines only while there is something to write or it is about to close.
//
// Reading never runs ahead of Receive, so that no more than one frame waits for a receiver and a peer that sends faster is held up
// by its own socket.
type Conn struct {
	nc        net.Conn
	cfg       ConnConfig
	principal string
	socket    timedReader // reads nc
	in        *bufio.Reader
	greeted   bool // a frame has come; of the receiver
	encoded   []byte
	frames    atomic.Uint64           // that have come
	writes    atomic.Uint64           // that are complete
	look      atomic.Int64            // nanoseconds between two checks of Successor; zero: the default
	account   atomic.Pointer[Account] // nil if its queue counts against no Budget

	mu            sync.Mutex
	charged       int           // the bytes that account knows of
	chunks        []chunk       // wait for the writer, ahead of out
	out           []byte        // the newest frames, from a pool
	batch         batch         // the last of them, while it takes more messages
	inOut         int           // messages in out
	waiting       int           // messages that are not written yet
	sealed        int           // bytes in chunks and in the write at hand
	lastChunk     int           // its size, as a guess at the next one's
	relieved      chan struct{} // closed when the congestion ends; nil unless somebody waits for that
	launches      int           // bytes of the launches that are not written yet
	launchesInOut int           // the part of them that is in out
	writing       bool          // the writer's goroutine runs
	closing       bool          // nothing more is accepted; the writer closes when nothing waits
	closed        bool
	cause         error // of closing or closed
	timer         *time.Timer

	receiving bool          // Receive is reading, and discard must not read beside it
	discarded chan struct{} // closed when discard has ended; nil while it has not been needed
	done      chan struct{}
}

// A chunk is whole frames in one pooled buffer. A long queue has many, so it is never copied.
type chunk struct {
	frames   []byte
	messages int
	launches int // bytes
}

// A batch is a frame that is still open for messages.
type batch struct {
	open    bool
	start   int // of the frame, in out
	countAt int
	n       int
	cluster offer.ClusterID
	reign   uint64
}

// NewConn makes a Conn of nc. A TLS connection must have shaken hands. Close it when done.
func NewConn(nc net.Conn, cfg ConnConfig) *Conn {
	if u, ok := nc.(interface{ Unbatched() bool }); ok && u.Unbatched() {
		cfg.Unbatched = true
	}
	c := &Conn{nc: nc, cfg: cfg.withDefaults(), principal: principalOf(nc), done: make(chan struct{})}
	c.socket.from = nc
	c.socket.opened = time.Now()
	c.in = bufio.NewReaderSize(&c.socket, readBuffer)
	return c
}

// Send queues messages, in order, and never blocks. One that is too large for a frame (ReasonTooLarge) is left out, those behind it are not, and
// the first such error is returned with the connection as it was. Any other error means that the connection is closed, which Err tells apart:
// with ErrSlowConsumer when the queue is full, or already. That nothing failed does not mean that the peer gets it.
func (c *Conn) Send(envs ...message.Envelope) error {
	if c.cfg.Unbatched && len(envs) > 1 { // a flush for each
		var err error
		for i := range envs {
			if bad := c.Send(envs[i]); err == nil {
				err = bad
			}
		}
		return err
	}
	if account := c.account.Load(); account != nil {
		defer account.enforce() // after the unlock: it may close this connection
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closing {
		return c.cause
	}
	w := wire.NewWriter()
	defer w.Close()
	var err error
	for i := range envs {
		if c.cfg.Shed != nil && c.congested() && c.cfg.Shed(envs[i].Message, c.queuedBytes()) {
			continue
		}
		if bad := c.enqueue(w.Message, &envs[i]); bad != nil {
			if err == nil {
				err = bad
			}
		} else if c.overflows() {
			c.abort(ErrSlowConsumer)
			return c.cause
		}
	}
	c.charge()
	c.write()
	return err
}

// queuedBytes is what waits to be written, or is being written.
func (c *Conn) queuedBytes() int { return c.sealed + len(c.out) }

// seal makes a chunk of the newest frames.
func (c *Conn) seal() {
	c.endBatch()
	c.chunks = append(c.chunks, chunk{c.out, c.inOut, c.launchesInOut})
	c.launchesInOut = 0
	c.sealed += len(c.out)
	c.lastChunk = len(c.out)
	c.out, c.inOut = nil, 0
}

// messageRoom is enough for most messages, without their bulk. With that much room a batch grows
// through pooled buffers; the encoder would allocate a new one for each quarter.
const messageRoom = 1 << 10

// enqueue encodes a message into the open batch, or a new one.
func (c *Conn) enqueue(encode func([]byte, message.Message) ([]byte, error), e *message.Envelope) error {
	if len(c.out) >= softFrame {
		c.seal()
	}
	b := &c.batch
	if b.open && (c.cfg.Unbatched || b.cluster != e.Cluster || b.reign != e.Reign) {
		c.endBatch()
	}
	for {
		fresh := !b.open
		mark := len(c.out)
		if fresh {
			c.beginBatch(e)
		}
		before := len(c.out)
		c.out = growBuffer(c.out, message.BulkSize(e.Message)+messageRoom)
		out, err := encode(c.out, e.Message)
		c.out = out
		switch {
		case err == nil && len(c.out)-b.start-4 <= MaxFrame:
			b.n++
			c.inOut++
			c.waiting++
			c.countLaunch(e.Message, len(c.out)-before)
			return nil
		case err == nil && !fresh: // it needs a frame of its own
			c.out = c.out[:before]
			c.endBatch()
			continue
		case err == nil:
			err = offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("transport: message of kind %d has %d bytes (allowed: %d with the frame's head)",
				e.Message.Kind(), len(c.out)-before, MaxFrame))
		}
		c.out = c.out[:before]
		if fresh {
			c.out = c.out[:mark]
			c.batch = batch{}
		}
		return err
	}
}

func (c *Conn) beginBatch(e *message.Envelope) {
	if c.out == nil {
		c.out = getBuffer(c.lastChunk)
	}
	b := batch{open: true, start: len(c.out), cluster: e.Cluster, reign: e.Reign}
	c.out = append(c.out, 0, 0, 0, 0, frameBatch)
	c.out, b.countAt = wire.OpenBatch(c.out, e.Cluster, e.Reign)
	c.batch = b
}

func (c *Conn) endBatch() {
	if b := c.batch; b.open {
		wire.CloseBatch(c.out, b.countAt, b.n)
		binary.BigEndian.PutUint32(c.out[b.start:], uint32(len(c.out)-b.start-4))
	}
	c.batch = batch{}
}

// write sees to it that the writer runs while something waits.
func (c *Conn) write() {
	if !c.writing && !c.closed && (c.queuedBytes() > 0 || c.closing) {
		c.writing = true
		go c.drain()
	}
}

// drain writes until nothing waits.
func (c *Conn) drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.queuedBytes() > 0 && !c.closed {
		if len(c.chunks) == 0 {
			c.seal()
		}
		next := c.chunks[0]
		c.chunks = slices.Delete(c.chunks, 0, 1)
		c.mu.Unlock()
		err := c.writeOut(next.frames)
		putBuffer(next.frames)
		c.mu.Lock()
		c.sealed -= len(next.frames)
		c.waiting -= next.messages
		c.launches -= next.launches
		c.charge()
		c.endCongestion()
		if err != nil {
			if ne, ok := err.(net.Error); ok && ne.Timeout() {
				err = fmt.Errorf("%w: a write to %s took longer than %s", ErrSlowConsumer, c.nc.RemoteAddr(), c.cfg.WriteTimeout)
			}
			c.abort(err)
		}
	}
	if c.discarded != nil {
		if !c.closed {
			c.mu.Unlock()
			if half, ok := c.nc.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
				<-c.discarded
			}
			c.mu.Lock()
			c.abort(c.cause)
		}
		c.mu.Unlock()
		<-c.discarded
		c.mu.Lock()
	}
	c.writing = false
	if c.closed {
		c.release()
	}
}

func (c *Conn) writeOut(b []byte) error {
	for len(b) > 0 {
		n := min(len(b), writeChunk)
		if c.cfg.Unbatched {
			n = 4 + int(binary.BigEndian.Uint32(b))
		}
		if err := c.nc.SetWriteDeadline(time.Now().Add(c.cfg.WriteTimeout)); err != nil {
			return err
		}
		if _, err := c.nc.Write(b[:n]); err != nil {
			return err
		}
		c.writes.Add(1)
		b = b[n:]
	}
	return nil
}

// discard reads what still comes after we have begun to close, until the peer closes too: a peer that writes to us must not be held up, and
// to close with unread input would throw away what the peer has not read yet.
func (c *Conn) discard() {
	defer close(c.discarded)
	_ = c.nc.SetReadDeadline(time.Time{}) // what is late is not read as what has ended
	b := getBuffer(0)
	defer putBuffer(b)
	for {
		if _, err := c.nc.Read(b[:cap(b)]); err != nil {
			return
		}
	}
}

// fail ends the connection after a failed read, unless it is about to end in its own way.
func (c *Conn) fail(err error) {
	if c.closing {
		return
	}
	if f, ok := err.(fault); ok {
		c.refuse(f.Refusal)
		return
	}
	c.abort(err)
}

// Refuse tells the peer why, and closes. What was sent before still goes out. It does not block.
func (c *Conn) Refuse(r *offer.Refusal) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closing {
		c.refuse(r)
	}
}

func (c *Conn) refuse(r *offer.Refusal) {
	c.endBatch()
	if c.out == nil {
		c.out = getBuffer(0)
	}
	start := len(c.out)
	c.out = wire.AppendRefusal(append(c.out, 0, 0, 0, 0, frameRefusal), r)
	binary.BigEndian.PutUint32(c.out[start:], uint32(len(c.out)-start-4))
	c.closeAfterFlush(r, refuseFlush)
}

// CloseAfterFlush closes the connection once what was sent has been written and the peer has closed its side too, at the latest after
// timeout. Nothing more can be sent or received. It does not block; Done tells when it is over.
func (c *Conn) CloseAfterFlush(timeout time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closing {
		c.closeAfterFlush(net.ErrClosed, timeout)
	}
}

func (c *Conn) closeAfterFlush(cause error, timeout time.Duration) {
	c.closing, c.cause = true, cause
	c.timer = time.AfterFunc(timeout, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.abort(cause)
	})
	c.discarded = make(chan struct{})
	if !c.receiving {
		go c.discard()
	}
	c.write()
}

// abort closes at once. The first cause stays.
func (c *Conn) abort(cause error) {
	if !c.closing {
		c.cause = cause
	}
	c.closing = true
	if c.closed {
		return
	}
	c.closed = true
	c.charge()
	c.endCongestion()
	if c.timer != nil {
		c.timer.Stop()
	}
	abort(c.nc)
	if !c.writing {
		c.release()
	}
}

// release gives back what a closed connection holds, once the writer has ended.
func (c *Conn) release() {
	putBuffer(c.out)
	c.chunks, c.out, c.batch = nil, nil, batch{}
	close(c.done)
}

// Close closes the connection at once and returns when its goroutines have ended. What waits is lost. It returns nil, always.
func (c *Conn) Close() error {
	c.mu.Lock()
	c.abort(net.ErrClosed)
	c.mu.Unlock()
	<-c.done
	return nil
}

// Done is closed once the connection is closed and its goroutines have ended.
func (c *Conn) Done() <-chan struct{} { return c.done }

// Err returns why the connection is closed or about to be, nil while it is open. It is net.ErrClosed after Close and CloseAfterFlush.
func (c *Conn) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cause
}

// Principal is the common name of the peer's verified TLS certificate, or its first DNS name; empty when there is none.
func (c *Conn) Principal() string { return c.principal }

// RemoteAddr is the peer's address.
func (c *Conn) RemoteAddr() net.Addr { return c.nc.RemoteAddr() }

// LocalAddr is our own address.
func (c *Conn) LocalAddr() net.Addr { return c.nc.LocalAddr() }
