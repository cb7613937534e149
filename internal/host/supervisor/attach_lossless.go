//go:build unix

package supervisor

import "time"

// maxLosslessBytes bounds the queue of a lossless session. The task waits from maxQueuedBytes on. The
// rest is room for what it prints while it stops, and for what its pipes hold when it ends.
const maxLosslessBytes = 4 * maxQueuedBytes

// firstSessionWait is how long after its start a task with an open input waits for its first session,
// once it has printed maxQueuedBytes. Otherwise its output could be rotated away before a client comes.
const firstSessionWait = 10 * time.Second

// pace holds up a copier, and so the task, while more output would be lost.
func (t *taskStreams) pace() {
	t.mu.Lock()
	l := t.lossless
	printed := t.passed[1] + t.passed[2]
	t.mu.Unlock()

	if l != nil {
		l.awaitRoom()
	} else if printed > maxQueuedBytes && t.awaited != nil {
		<-t.awaited.Done()
	}
}

// stopPacing lets the copiers read the rest of the output of a task that is stopping or has ended. A
// session whose queue overflows is then disconnected, and its client turns to the files.
func (t *taskStreams) stopPacing() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.draining = true
	t.stopAwaitingSession()
	if t.lossless != nil {
		t.lossless.drain()
	}
}

func (t *taskStreams) stopAwaitingSession() {
	if t.awaited != nil {
		t.cancelAwaited()
	}
}

// awaitRoom waits while the queue is full.
func (l *subscriber) awaitRoom() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.bytes > maxQueuedBytes && !l.ended && !l.drained {
		l.changed.Wait()
	}
}

// drain ends every awaitRoom.
func (l *subscriber) drain() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.drained = true
	l.changed.Broadcast()
}

// A countedInput is the task's stdin. It counts what was written, so that a client can resume there.
type countedInput struct{ t *taskStreams }

func (c countedInput) Write(b []byte) (int, error) {
	n, err := c.t.stdin.Write(b)

	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	c.t.passed[0] += int64(n)
	return n, err
}
