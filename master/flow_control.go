package master

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
)

// Sessions and slaves limit the bytes that they have in flight, but HTTP schedulers do not, and many
// senders may share one receiver. So the master sheds what can be sent again. It never stops reading: a
// slave would seem to be unreachable.
//
// Senders keep little in flight because a connection keeps its order: pings and lease renewals wait
// behind whatever was sent before them. Tasks of up to 2 KiB and statuses of up to 512 bytes do not
// count towards the following windows.
//
//   - The window for a launcher's new jobs that are not stored yet is 2 MiB of inputs. Beyond it,
//     submissions wait in order.
//   - The window for a launcher's accept is about 1 MiB, or a whole group. Beyond it, the rest is
//     offered again.
//   - The window for a framework's launches on a slave is 4 MiB without a status. Beyond it, the
//     slave's offers are delayed by up to 0.8 s.
//   - The window for a slave's statuses for a framework is 2 MiB unacknowledged. Beyond it,
//     statuses wait, unless the task has a lease.
//   - The window for results for a stand-by launcher is 2 MiB. Beyond it, results wait.
//   - The window for an executor's statuses is 1 MiB. Beyond it, statuses wait.
//   - The window for a session's queue to the master is 8 MiB. Beyond it, launches and messages
//     block their caller.
//
// Launches and results pass a launcher's waiting submissions. A list, a count or any other request
// that could notice the delay lets all waiting submissions in.
//
// The master acts when a peer is 32 MiB behind:
//
//   - A slave loses its offers, and is not offered again until it is only 2 MiB behind. Only
//     launches count here. An accept that crosses the rescission gets TASK_DROPPED, and the
//     launcher tries again. Demands wait for the slave, and services keep their room there. The
//     problem is slave-backlog.
//   - A framework's large statuses stay on their slaves. From 48 MiB, all statuses stay there. The
//     master asks for the statuses when there is room.
//   - Answers to reconciliation wait until the framework is only 2 MiB behind. The framework must
//     ask again beyond 64 MiB of waiting questions, or beyond four requests that are implicit or
//     name over 1,000 tasks.
//   - Messages between schedulers, instances and executors are dropped. Their delivery is never
//     guaranteed.
//
// A peer that is reading its backlog may leave pings unanswered: a slave for 5 minutes, and a
// leading scheduler for 30 s. The usual timeouts still apply in two cases. The first is data
// already in the sockets' buffers, usually a few MiB, because the master cannot see the peer read
// this data. The second is any slave, if --max-missed-pings is 1 or 2. Leases expire as usual.
//
// The queues of all peers but slaves also have joint limits, so that one tenant's schedulers cannot
// fill the master's memory.
//
//   - The queues of one principal are slowed from 64 MiB and disconnected from 128 MiB. Their
//     waiting questions may take 64 MiB.
//   - The queues of all principals are slowed from 256 MiB and disconnected from 512 MiB. Their
//     waiting questions may take 256 MiB, and 1 MiB for each.
//
// A connection that is slowed is treated as if it were 48 MiB behind, for as long as it is more
// than 256 KiB behind. At the limits for all, the principals that have at least an equal share are
// slowed, and the principal with the most is disconnected, longest queue first. Peers without a
// principal have only the limits for all. Queues below 4 KiB do not count.
//
// A peer is disconnected if it reads less than 256 KiB in 15 s, or if its queue reaches one of
// these limits:
//
//   - 320 MiB of launches for a slave, as with three accepts of the largest size, arriving at the
//     same moment.
//   - 1.5 GiB of launches for an executor, as with 6,000 calls of the largest size, waiting for a
//     single worker.
//   - 72 MiB of other messages, as with the loss of several hundred thousand tasks at once.

const (
	// backlogBytes is the length of a queue from which its senders are slowed.
	backlogBytes = 32 << 20
	// shedAllBytes is the length from which small updates are left out too.
	shedAllBytes = 48 << 20
	// resendGap gives a slave's updates time to arrive before the next slave is asked for its own.
	resendGap = 20 * time.Millisecond
)

// newQueueBudget bounds the queues of all peers but slaves. One connection alone never reaches
// the limit at which a principal's are closed.
func newQueueBudget() *transport.Budget {
	each := transport.Limits{Slow: 64 << 20, Close: 128 << 20}
	all := transport.Limits{Slow: 256 << 20, Close: 512 << 20}
	return transport.NewBudget(each, all)
}

// overBudget reports whether a connection that is behind counts as full, because of what its
// principal's other connections hold. One that keeps up is not slowed.
func (c *conn) overBudget() bool { return c.t.QueuedBytes() >= watchedBytes && c.t.OverBudget() }

// shedOverBudget leaves out of the next flush what shed would leave out of the longest queue.
func (c *conn) shedOverBudget() {
	if c.overBudget() {
		c.pending = slices.DeleteFunc(c.pending, func(e message.Envelope) bool { return c.flow.shed(e.Message, shedAllBytes) })
	}
}

// flowControl is a connection's state under congestion.
type flowControl struct {
	reporters []offer.SlaveID // of the updates that the last flush left out; only for the event loop

	mu        sync.Mutex
	toResend  []*conn // the slaves whose updates to this framework were left out, in order
	resending bool    // requestResends runs
}

// shed implements transport.ConnConfig.Shed. It leaves out only updates, which their slaves
// keep until they are acknowledged. Closing the connection would lose these and everything else.
func (f *flowControl) shed(m message.Message, queuedBytes int) bool {
	if queuedBytes < backlogBytes {
		return false
	}
	if m, ok := m.(*message.Update); ok && !m.Status.UUID.IsZero() {
		if queuedBytes >= shedAllBytes || message.StatusWeight(m.Status) > 0 {
			f.reporters = append(f.reporters, m.Status.SlaveID)
			return true
		}
	}
	return message.BestEffort(m)
}

// queueResends follows the flush of a connection, on the event loop.
func (ep *epoch) queueResends(c *conn) {
	f := &c.flow
	for _, id := range slices.Compact(f.reporters) {
		if from := ep.connByID(ep.core.SlaveConn(id)); from != nil && f.queueResend(from) {
			ep.m.wg.Go(func() { ep.requestResends(c) })
		}
	}
	f.reporters = nil
}

func (ep *epoch) connByID(id mastercore.ConnID) *conn {
	ep.mu.Lock()
	defer ep.mu.Unlock()
	return ep.conns[id]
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
		if framework.overBudget() {
			time.Sleep(backlogPoll)
			continue
		}
		slave := framework.flow.nextResend()
		if slave == nil || framework.t.Err() != nil {
			return
		}
		slave.sendNow(ep.envelope(&message.Resend{Framework: *framework.peer.id.Load()}))
		time.Sleep(resendGap)
	}
}
