// Package delayline emulates a slow link by carrying packets between two devices, such as those of
// the TUN/TAP driver. It does in user space what netem does, which many kernels lack. TCP sees real
// round trips, queues and drops, which a proxy would hide.
//
// Package netns puts a line into the cable of a host.
//
// To slow a link in a test, call Shape of a netns.Network, or use a Stream within one process.
// SlowFlushes slows a disk, and SlowNames of a shopcluster.Cluster the name server.
package delayline

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	// MinBuffer holds one Ethernet frame.
	MinBuffer = 1514

	maxPacket    = 1 << 16
	maxInTransit = 1 << 16 // packets in one direction; further ones are dropped
)

// A Link describes each of a line's two directions. The zero value passes packets at once.
type Link struct {
	// Delay is added to every packet, so a round trip takes twice as long.
	Delay time.Duration
	// Rate is in bits a second. Zero is unlimited.
	Rate int64
	// Buffer is how many bytes may queue for Rate; a packet that does not fit is dropped. The
	// default is what Rate sends in 100 ms, and at least 32 KiB.
	Buffer int
}

// Validate reports a field that is out of range.
func (l Link) Validate() error {
	switch {
	case l.Delay < 0:
		return fmt.Errorf("delay: is %v (allowed: 0 or more)", l.Delay)
	case l.Rate < 0:
		return fmt.Errorf("rate: is %d (allowed: 0 or more)", l.Rate)
	case l.Buffer != 0 && l.Buffer < MinBuffer:
		return fmt.Errorf("buffer: is %d bytes (allowed: at least %d)", l.Buffer, MinBuffer)
	case l.Buffer != 0 && l.Rate == 0:
		return fmt.Errorf("buffer: is %d bytes, but nothing queues without a rate", l.Buffer)
	}
	return nil
}

func (l Link) String() string {
	text := fmt.Sprintf("%v each way", l.Delay)
	if l.Rate > 0 {
		text += fmt.Sprintf(", %g Mbit/s, a buffer of %d bytes", float64(l.Rate)/1e6, l.buffer())
	}
	return text
}

func (l Link) buffer() int {
	if l.Buffer > 0 {
		return l.Buffer
	}
	return max(32<<10, int(l.Rate/8/10))
}

// sendTime is how long a number of bytes occupy a link that has a rate.
func (l Link) sendTime(size int) time.Duration {
	return time.Duration(float64(size) * 8 * float64(time.Second) / float64(l.Rate))
}

// A Line joins two devices. It uses no processor time while no packet travels. Its methods are safe
// for concurrent use.
type Line struct {
	a, b       io.ReadWriteCloser
	directions [2]*direction
	running    sync.WaitGroup
}

// Join starts a line with the zero Link, which then owns the devices. Each Read and Write of a
// device must carry one packet, and Close must interrupt them.
func Join(a, b io.ReadWriteCloser) *Line {
	l := &Line{a: a, b: b}
	for i, ends := range [2][2]io.ReadWriter{{a, b}, {b, a}} {
		d := &direction{packets: make(chan packet, maxInTransit), changed: make(chan struct{})}
		l.directions[i] = d
		l.running.Go(func() { d.receive(ends[0]) })
		l.running.Go(func() { d.deliver(ends[1]) })
	}
	return l
}

// Set changes the link. Packets in transit are delivered at once, so that a long queue does not
// outlast the fault that made it.
func (l *Line) Set(link Link) error {
	if err := link.Validate(); err != nil {
		return err
	}
	for _, d := range l.directions {
		d.set(link)
	}
	return nil
}

// Close closes the devices, and returns when the line has stopped.
func (l *Line) Close() error {
	err := errors.Join(l.a.Close(), l.b.Close(), l.Set(Link{}))
	l.running.Wait()
	return err
}

type packet struct {
	data    []byte
	due     time.Time
	changed <-chan struct{} // closed when due no longer applies
}

// A direction is a drop-tail queue in front of a wire.
type direction struct {
	packets chan packet

	mu        sync.Mutex
	link      Link
	busyUntil time.Time // when the last queued packet will have been sent
	changed   chan struct{}
}

func (d *direction) set(link Link) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.link = link
	d.busyUntil = time.Time{}
	close(d.changed)
	d.changed = make(chan struct{})
}

// admit schedules a packet, unless the buffer is full.
func (d *direction) admit(now time.Time, data []byte) (p packet, fits bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	sent := now
	if d.link.Rate > 0 {
		backlog := max(0, d.busyUntil.Sub(now)) + d.link.sendTime(len(data))
		if backlog > d.link.sendTime(d.link.buffer()) {
			return packet{}, false
		}
		sent = now.Add(backlog)
		d.busyUntil = sent
	}
	return packet{data: bytes.Clone(data), due: sent.Add(d.link.Delay), changed: d.changed}, true
}

func (d *direction) receive(from io.Reader) {
	defer close(d.packets)
	buffer := make([]byte, maxPacket)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		if p, fits := d.admit(time.Now(), buffer[:n]); fits {
			select {
			case d.packets <- p:
			default:
			}
		}
	}
}

func (d *direction) deliver(to io.Writer) {
	for p := range d.packets {
		if wait := time.Until(p.due); wait > 0 {
			select {
			case <-time.After(wait):
			case <-p.changed:
			}
		}
		_, _ = to.Write(p.data) // a device that is down loses the packet, as a cable would
	}
}
