//go:build unix

package supervisor

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/proto/stream"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// maxQueuedBytes is how much output may wait for an attached session. A slower session is
// disconnected, so that the task never waits. A lossless session holds the task up instead.
const maxQueuedBytes = 1 << 20

// maxBacklogBytes is how much output an interactive task keeps for its first session.
const maxBacklogBytes = 64 << 10

// A subscriber is the queue of output for one attached session.
type subscriber struct {
	interrupt func() // interrupts a blocked write
	lossless  bool

	mu      sync.Mutex
	changed sync.Cond
	queue   []chunk
	bytes   int
	ended   bool // no more output will come
	exit    *offer.Exit
	slow    bool
	drained bool // the task is stopping or has ended, so its output does not wait
}

type chunk struct {
	kind stream.Kind
	data []byte
}

// size includes the chunk's overhead, so that many tiny writes cannot get around a limit.
func (c chunk) size() int { return len(c.data) + 64 }

func newSubscriber(cut func()) *subscriber {
	l := &subscriber{interrupt: cut}
	l.changed.L = &l.mu
	return l
}

// put queues a chunk, or disconnects a session that has fallen too far behind.
func (l *subscriber) put(p chunk) {
	l.mu.Lock()
	defer l.mu.Unlock()
	limit := maxQueuedBytes
	if l.lossless {
		limit = maxLosslessBytes
	}

	switch {
	case l.ended:
		return
	case l.bytes+p.size() > limit:
		l.ended, l.slow = true, true
		l.interrupt()
	default:
		l.bytes += p.size()
		l.queue = append(l.queue, p)
	}
	l.changed.Broadcast()
}

// end marks the end of the output. exit is nil if the task has not ended, or never started.
func (l *subscriber) end(exit *offer.Exit) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.ended {
		l.ended, l.exit = true, exit
	}
	l.changed.Broadcast()
}

// next waits for the next chunk. It returns false at the end of the output.
func (l *subscriber) next() (p chunk, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.queue) == 0 && !l.ended {
		l.changed.Wait()
	}
	if l.slow || len(l.queue) == 0 {
		return chunk{}, false
	}
	p, l.queue[0] = l.queue[0], chunk{}
	l.queue = l.queue[1:]
	l.bytes -= p.size()
	l.changed.Broadcast()
	return p, true
}

// publish passes output to the subscribers, and to the backlog while that is kept.
func (t *taskStreams) publish(kind stream.Kind, b []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.passed[kind-stream.Stdin] += int64(len(b))
	if len(t.subscribers) == 0 && !t.keepsBacklog {
		return
	}
	p := chunk{kind, append([]byte(nil), b...)}
	if t.keepsBacklog {
		t.backlog, t.backlogBytes = append(t.backlog, p), t.backlogBytes+p.size()
		for t.backlogBytes > maxBacklogBytes && len(t.backlog) > 1 {
			t.backlogBytes -= t.backlog[0].size()
			t.backlog = t.backlog[1:]
		}
	}
	for l := range t.subscribers {
		l.put(p)
	}
}

// subscribe adds a session, and queues the backlog for it.
func (t *taskStreams) subscribe(l *subscriber, wantsInput bool) (isolation.Attached, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if old := t.lossless; old != nil && l.lossless { // its client has probably lost the connection
		old.end(nil)
		old.interrupt()
	}

	granted := isolation.Attached{Stdin: wantsInput && t.stdin != nil && !t.stdinClosed, Terminal: t.terminal != nil}
	switch {
	case t.finished:
		return granted, errEnded
	case granted.Stdin && t.hasWriter:
		return granted, refusal{refusedFailed, "another client is attached to the task's input (allowed: one at a time)"}
	}

	t.hasWriter = t.hasWriter || granted.Stdin
	t.subscribers[l] = true
	l.drained = t.draining
	passed := t.passed
	for _, p := range t.backlog {
		l.put(p)
		passed[p.kind-stream.Stdin] -= int64(len(p.data))
	}
	t.keepsBacklog, t.backlog = false, nil
	if l.lossless {
		t.lossless = l
		granted.Passed = &passed
	}
	t.stopAwaitingSession()
	return granted, nil
}

// unsubscribe removes a session.
func (t *taskStreams) unsubscribe(l *subscriber) {
	l.end(nil)
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.subscribers, l)
	if t.lossless == l {
		t.lossless = nil
	}
}

// releaseInput ends a session's hold on the task's input, which feeder writes to.
func (t *taskStreams) releaseInput(input *stream.Input, feeder *sync.WaitGroup) {
	ended := input.Ended()
	// After the end of a pipe no client can follow, so the feeder may take as long as the task does.
	isLast := ended && t.terminal == nil
	if !isLast {
		deadline := time.Now() // the task may not be reading
		if ended {
			deadline = deadline.Add(sessionsLinger) // a moment to pass on the rest, and the end
		} else {
			input.Close()
		}
		_ = t.stdin.SetWriteDeadline(deadline)
		feeder.Wait()
		_ = t.stdin.SetWriteDeadline(time.Time{})
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.hasWriter = false
	t.stdinClosed = t.stdinClosed || isLast
}

// attach sends the backlog and all further output to a session, and passes the session's input to
// the task. It returns when either of them ends.
func (s *supervised) attach(raw net.Conn, conn *stream.Conn, spec *isolation.AttachSpec) error {
	t := &s.streams
	l := newSubscriber(func() { _ = raw.SetWriteDeadline(time.Now().Add(sessionsLinger)) })
	l.lossless = spec.Lossless
	granted, err := t.subscribe(l, spec.Stdin)
	if err != nil {
		return err
	}
	defer t.unsubscribe(l)
	if l.lossless { // the container's end must not close the connection
		s.mu.Lock()
		delete(s.conns, raw)
		s.mu.Unlock()
	}

	input := stream.NewInput()
	var feeder sync.WaitGroup
	if granted.Stdin {
		defer t.releaseInput(input, &feeder)
	}
	if err := conn.SendJSON(stream.Started, sessionStarted{PID: s.first.PID, Attached: granted}); err != nil {
		return err
	}
	if granted.Stdin {
		to := io.Writer(droppingInput{t})
		if l.lossless {
			to = countedInput{t}
		}
		feeder.Go(func() { t.feed(to, input, conn) })
	}

	received := make(chan struct{})
	go func() {
		defer close(received)
		t.receive(conn, input, granted.Stdin)
		l.end(nil)
	}()
	for {
		p, ok := l.next()
		if !ok {
			break
		}
		if err := conn.SendData(p.kind, p.data); err != nil {
			// The client may have ended its input before it left, so read what it has sent.
			_ = raw.SetReadDeadline(time.Now().Add(sessionsLinger))
			<-received
			return err
		}
	}
	switch {
	case l.slow:
		return refusal{refusedSlow, "the client did not read the output fast enough"}
	case l.exit != nil:
		return conn.SendJSON(stream.Exit, l.exit)
	}
	return nil
}

// receive handles the session's frames until it ends.
func (t *taskStreams) receive(conn *stream.Conn, input *stream.Input, feeds bool) {
	for {
		kind, body, err := conn.Receive()
		switch {
		case err != nil:
			return
		case kind == stream.Stdin && feeds:
			err = input.Put(body)
		case kind == stream.Resize && t.terminal != nil:
			rows, columns := stream.Size(body)
			_ = resizeTerminal(t.terminal, offer.TerminalSize{Rows: rows, Columns: columns})
		}
		if err != nil {
			return
		}
	}
}

// feed writes the session's input to the task. The end of the input closes the task's stdin. The
// end of the session does not, because the task would take a part for the whole.
func (t *taskStreams) feed(to io.Writer, input *stream.Input, conn *stream.Conn) {
	err := input.Copy(to, func(used int) error {
		_ = conn.SendWindow(used) // if the client has left, receive ends the session
		return nil
	})
	switch {
	case errors.Is(err, stream.ErrClosed), errors.Is(err, os.ErrDeadlineExceeded), err != nil && t.terminal != nil:
	case t.terminal != nil:
		_, _ = t.terminal.Write([]byte{endOfInput})
	default:
		t.mu.Lock()
		t.stdinClosed = true
		t.mu.Unlock()
		_ = t.stdin.Close()
	}
}

// A droppingInput is the task's stdin. It drops what a task that has closed its end cannot read, so
// that a client which waits for its credit does not hang.
type droppingInput struct{ t *taskStreams }

func (d droppingInput) Write(b []byte) (int, error) {
	n, err := d.t.stdin.Write(b)
	if !errors.Is(err, syscall.EPIPE) {
		return n, err
	}

	d.t.mu.Lock()
	defer d.t.mu.Unlock()
	d.t.stdinClosed = true
	return len(b), nil
}
