package master

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

// Sessions and slaves limit the bytes that they have in flight, but older releases and HTTP
// schedulers do not, and many senders may share one receiver. So the master slows the senders to a
// congested connection. It never stops reading from a slave, which would then seem to be unreachable.

const (
	// backlogBytes is the length of a queue from which its senders are slowed.
	backlogBytes = 32 << 20
	// maxLaunchPause bounds the delay of one frame. It is well below the silence after which a
	// standby replaces the leading instance.
	maxLaunchPause = time.Second
	// resendGap gives a slave's updates time to arrive before the next slave is asked for its own.
	resendGap = 20 * time.Millisecond
)

// flowControl is a connection's state under congestion.
type flowControl struct {
	// The senders of what met a backlog in the last flush. Only the event loop uses these fields.
	launchers []offer.FrameworkID
	reporters []offer.SlaveID

	congestedSlave atomic.Pointer[transport.Conn] // where a launch of this framework met a backlog

	mu        sync.Mutex
	toResend  []*conn // the slaves whose updates to this framework were left out, in order
	resending bool    // requestResends runs
}

// shed implements transport.ConnConfig.Shed. It leaves out only large updates, which their slaves
// keep until they are acknowledged. Closing the connection would lose these and everything else.
func (f *flowControl) shed(m message.Message, queuedBytes int) bool {
	if queuedBytes < backlogBytes {
		return false
	}
	switch m := m.(type) {
	case *message.Launch:
		f.launchers = append(f.launchers, m.Framework.ID)
	case *message.Update:
		if !m.Status.UUID.IsZero() && message.StatusWeight(m.Status) > 0 {
			f.reporters = append(f.reporters, m.Status.SlaveID)
			return true
		}
	}
	return message.BestEffort(m)
}

// slowSendersTo follows the flush of a connection, on the event loop.
func (ep *epoch) slowSendersTo(c *conn) {
	f := &c.flow
	for _, id := range slices.Compact(f.launchers) {
		if from := ep.connByID(ep.core.FrameworkConn(id)); from != nil {
			from.flow.congestedSlave.Store(c.t)
		}
	}
	for _, id := range slices.Compact(f.reporters) {
		if from := ep.connByID(ep.core.SlaveConn(id)); from != nil && f.queueResend(from) {
			ep.m.wg.Go(func() { ep.requestResends(c) })
		}
	}
	f.launchers, f.reporters = nil, nil
}

func (ep *epoch) connByID(id mastercore.ConnID) *conn {
	ep.mu.Lock()
	defer ep.mu.Unlock()
	return ep.conns[id]
}

// slowLaunches delays a frame with launches while the framework's earlier ones are backed up.
func (c *conn) slowLaunches(ctx context.Context, envs []message.Envelope) {
	slave := c.flow.congestedSlave.Load()
	if slave == nil {
		return
	}
	launches := false
	for _, e := range envs {
		if accept, ok := e.Message.(*message.Accept); ok {
			launches = true
			if accept.Last { // the next accept may be for another slave
				c.flow.congestedSlave.Store(nil)
			}
		}
	}
	if !launches {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxLaunchPause)
	defer cancel()
	slave.AwaitRoom(ctx)
}

// queueResend reports whether the caller must start requestResends.
func (f *flowControl) queueResend(slave *conn) (start bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.Contains(f.toResend, slave) {
		f.toResend = append(f.toResend, slave)
	}
	start = !f.resending
	f.resending = true
	return start
}

// nextResend returns nil when requestResends is to end.
func (f *flowControl) nextResend() *conn {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.toResend) == 0 {
		f.resending = false
		return nil
	}
	slave := f.toResend[0]
	f.toResend = slices.Delete(f.toResend, 0, 1)
	return slave
}

// requestResends asks one slave after the other for the updates that were left out, as the framework
// has room for them. The slaves' own retries back off to minutes.
func (ep *epoch) requestResends(framework *conn) {
	for {
		framework.t.AwaitRoom(context.Background()) // the connection closes with its epoch
		slave := framework.flow.nextResend()
		if slave == nil || framework.t.Err() != nil {
			return
		}
		slave.sendNow(ep.envelope(&message.Resend{Framework: *framework.peer.id.Load()}))
		time.Sleep(resendGap)
	}
}
