package transport

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/offer"
)

// Receive returns the messages of the next frame, appended to dst. The caller owns them; Envelopes
// takes the slice back. After an error the connection is closed: io.EOF when the peer has ended it
// in order, a *offer.Refusal when the peer sent what is not allowed (it gets the refusal too) or
// refused us, or what Err returns.
func (c *Conn) Receive(dst []message.Envelope) ([]message.Envelope, error) {
	for {
		if err := c.beginReceive(); err != nil {
			return nil, err
		}
		envs, err := c.receive(dst)
		c.mu.Lock()
		c.receiving = false
		if c.discarded != nil { // closing has begun meanwhile
			go c.discard()
		}
		if err != nil {
			c.fail(err)
		}
		err = c.cause
		c.mu.Unlock()
		if err != nil {
			return nil, err
		}
		if len(envs) > len(dst) {
			return envs, nil
		}
	}
}

func (c *Conn) beginReceive() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.receiving = c.cause == nil
	return c.cause
}

// Encoded returns, with ConnConfig.KeepEncoded, the frame of which the last Receive has appended
// the messages, as wire.DecodeBatch reads it. It does so once: the bytes are the caller's, who may
// give them to ReleaseEncoded when it is done.
func (c *Conn) Encoded() []byte {
	frame := c.encoded
	c.encoded = nil // or a quiet connection would keep its last frame
	return frame
}

// ReleaseEncoded gives the bytes of a frame back, for another one. Nothing may refer to them any more.
func ReleaseEncoded(frame []byte) { putBuffer(frame) }

// A fault is what a peer did wrong, and is told.
type fault struct{ *offer.Refusal }

func (f fault) Unwrap() error { return f.Refusal }

func (c *Conn) receive(dst []message.Envelope) ([]message.Envelope, error) {
	kind, body, err := c.readFrame()
	if err != nil {
		return nil, err
	}
	c.frames.Add(1)
	kept := false
	defer func() {
		if !kept {
			putBuffer(body)
		}
	}()
	if c.cfg.Decoders != nil {
		c.cfg.Decoders <- struct{}{}
		defer func() { <-c.cfg.Decoders }()
	}
	switch kind {
	case frameBatch:
		envs, err := wire.DecodeBatch(Envelopes.Room(dst, likely(body)), body)
		if c.cfg.KeepEncoded && err == nil {
			c.encoded, kept = body, true
		}
		return envs, asFault(err)
	case frameRefusal:
		r, err := wire.DecodeRefusal(body)
		if err != nil {
			return nil, asFault(err)
		}
		return nil, fmt.Errorf("transport: refused by %s: %w", c.nc.RemoteAddr(), r)
	}
	return nil, fault{offer.Refuse(offer.ReasonUnsupported, fmt.Sprintf("transport: frame kind %d is not known to this version", kind))}
}

func asFault(err error) error {
	if r, ok := err.(*offer.Refusal); ok && r != nil {
		return fault{r}
	}
	return err
}

// readFrame reads one frame. Memory for the body grows with what has arrived, not with what was announced.
func (c *Conn) readFrame() (kind byte, body []byte, err error) {
	var head [headSize]byte
	if !c.greeted && c.cfg.HelloTimeout > 0 {
		if err := c.nc.SetReadDeadline(time.Now().Add(c.cfg.HelloTimeout)); err != nil {
			return 0, nil, err
		}
	}
	if n, err := io.ReadFull(c.in, head[:]); err != nil {
		if isTimeout(err) {
			return 0, nil, late("the first message", c.cfg.HelloTimeout)
		}
		if n == 0 || err != io.ErrUnexpectedEOF {
			return 0, nil, err
		}
		return 0, nil, fault{offer.Refuse(offer.ReasonMalformed, fmt.Sprintf("transport: the stream ended %d bytes into the head of a frame", n))}
	}
	length := binary.BigEndian.Uint32(head[:])
	switch {
	case length > MaxFrame:
		return 0, nil, fault{offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("transport: frame of %d bytes (allowed: %d)", length, MaxFrame))}
	case length < 2:
		return 0, nil, fault{offer.Refuse(offer.ReasonMalformed, fmt.Sprintf("transport: frame of %d bytes (allowed: 2 or more)", length))}
	}
	want := int(length) - 1
	if !c.greeted && c.cfg.HelloTimeout > 0 || c.in.Buffered() < want {
		patience := c.cfg.FrameTimeout * time.Duration(1+want/writeChunk)
		if err := c.nc.SetReadDeadline(time.Now().Add(patience)); err != nil {
			return 0, nil, err
		}
		defer func() {
			if isTimeout(err) {
				err = late(fmt.Sprintf("a frame of %d bytes", length), patience)
			} else if err == nil {
				err = c.nc.SetReadDeadline(time.Time{})
			}
		}()
	}
	c.greeted = true
	body = getBuffer(0)
	for len(body) < want {
		if len(body) == cap(body) {
			body = growBuffer(body, min(want, 4*len(body))-len(body))
		}
		have := len(body)
		body = body[:min(want, cap(body))]
		if n, err := io.ReadFull(c.in, body[have:]); err != nil {
			putBuffer(body)
			if err == io.EOF || err == io.ErrUnexpectedEOF {
				err = fault{offer.Refuse(offer.ReasonMalformed, fmt.Sprintf("transport: the stream ended %d bytes into a frame of %d", have+n+1, length))}
			}
			return 0, nil, err
		}
	}
	return head[4], body, nil
}

func isTimeout(err error) bool {
	ne, ok := err.(net.Error)
	return ok && ne.Timeout()
}

// late is the fault of a peer that takes a place and does not use it.
func late(what string, after time.Duration) error {
	return fault{offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("transport: %s did not come within %s", what, after))}
}
