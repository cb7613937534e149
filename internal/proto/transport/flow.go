package transport

import (
	"context"

	"github.com/meros-project/meros/internal/core/message"
)

// Send never blocks, because event loops call it. The cores' windows normally keep a queue short. If
// it becomes congested nevertheless, the goroutines that feed it wait in AwaitRoom, and
// ConnConfig.Shed leaves out what may be lost or will be sent again.
const (
	// CongestedBytes is the length of a queue from which its connection is congested.
	CongestedBytes = 8 << 20
	// relievedBytes is where waiting senders go on. The gap lets each of them send a whole window.
	relievedBytes = CongestedBytes / 4

	// UplinkQueueBytes is the ConnConfig.MaxQueueBytes of a node's one connection to its master.
	UplinkQueueBytes = 1 << 30
)

// ShedBestEffort is a ConnConfig.Shed that leaves out the messages that may be lost.
func ShedBestEffort(m message.Message, _ int) bool { return message.BestEffort(m) }

func (c *Conn) congested() bool { return !c.closed && c.queuedBytes() >= CongestedBytes }

// Congested reports whether the peer is so far behind that senders should slow down.
func (c *Conn) Congested() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.congested()
}

// QueuedBytes returns how much waits to be written.
func (c *Conn) QueuedBytes() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.queuedBytes()
}

// QueuedLaunchBytes returns the part of QueuedBytes that is launches.
func (c *Conn) QueuedLaunchBytes() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.launches
}

// Writes counts the completed writes, of up to 256 KiB each. Once the socket's buffers are full, it
// grows only if the peer reads.
func (c *Conn) Writes() uint64 { return c.writes.Load() }

// AwaitRoom waits until a congested connection has written most of its queue or is closed, or until
// ctx ends. A peer that stops reading is closed after ConnConfig.WriteTimeout.
func (c *Conn) AwaitRoom(ctx context.Context) {
	c.mu.Lock()
	if c.relieved == nil && c.congested() {
		c.relieved = make(chan struct{})
	}
	relieved := c.relieved
	c.mu.Unlock()
	if relieved == nil {
		return
	}
	select {
	case <-relieved:
	case <-ctx.Done():
	}
}

// endCongestion wakes the waiting senders, if the queue is short again or closed.
func (c *Conn) endCongestion() {
	if !c.closed && c.queuedBytes() > relievedBytes {
		return
	}
	if c.relieved != nil {
		close(c.relieved)
		c.relieved = nil
	}
}

// countLaunch follows the encoding of any message.
func (c *Conn) countLaunch(m message.Message, bytes int) {
	switch m.(type) {
	case *message.Launch, *message.ExecutorLaunch:
		c.launches += bytes
		c.launchesInOut += bytes
	}
}

// overflows reports whether the queue has passed its bounds.
func (c *Conn) overflows() bool {
	others := c.queuedBytes() - c.launches
	return others > c.cfg.MaxQueueBytes || c.launches > c.cfg.MaxLaunchBytes || c.waiting > c.cfg.MaxQueueMessages
}
