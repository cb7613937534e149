package store

import (
	"sync"

	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/kvtable"
)

const (
	maxWaiting = 64 << 20 // bytes of commits that wait to be written
	maxBatch   = 8 << 20  // bytes of commits that are written together
)

// A local store is a table in this process. What is called waits in a queue, and a goroutine that lives as long as there is something in it
// takes a batch, makes it durable, and calls back.
type local struct {
	watchers
	save  func(batch []written) error // makes a batch durable; nil for nothing
	limit int64

	mu      sync.Mutex
	start   func(func()) // begins the work on the queue, elsewhere
	queue   []*call
	waiting int // bytes in the queue
	working bool
	idle    sync.Cond // not working
	closed  bool

	table     *table
	callbacks []func() // that are due, in order. Of whoever works
	broken    error    // the disk's, after which nothing is durable any more, or why nothing is carried out. Of whoever works
}

// A table is that of one local store, or of all that a Memory has for one session after the other.
type table struct {
	mu sync.Mutex
	kvtable.Table
}

// A call is one of Commit or List.
type call struct {
	changes   []Change
	committed func(uint64, error)
	prefix    string
	one       bool
	listed    func([]Entry, error)

	revision uint64
	entries  []Entry
	err      error
}

// written is a commit that was made.
type written struct {
	revision uint64
	changes  []Change
}

func newLocal() *local {
	l := &local{start: func(work func()) { go work() }, limit: MaxStore, table: &table{}}
	l.idle.L = &l.mu
	return l
}

// Commit implements Store.
func (l *local) Commit(changes []Change, done func(uint64, error)) {
	c := &call{changes: plain.Clone(changes), committed: done}
	if bad := kvtable.Check(changes); bad != nil {
		c.err = failure(kvtable.Outcome{Reason: bad.Reason}, bad)
	}
	l.add(c)
}

// List implements Store.
func (l *local) List(prefix string, done func([]Entry, error)) {
	l.add(&call{prefix: prefix, listed: done})
}

func (l *local) get(key string, done func([]Entry, error)) {
	l.add(&call{prefix: key, one: true, listed: done})
}

func (c *call) bytes() (n int) {
	for i := range c.changes {
		n += len(c.changes[i].Key) + len(c.changes[i].Value)
	}
	return n
}

// add queues a call. One that is refused waits for its turn to be told, without what it wanted.
func (l *local) add(c *call) {
	l.mu.Lock()
	defer l.mu.Unlock()
	bytes := c.bytes()
	switch {
	case l.closed:
		c.err = ErrClosed
	case c.err == nil && l.waiting+bytes > maxWaiting:
		c.err = ErrBusy
	}
	if c.err != nil {
		c.changes, bytes = nil, 0
	}
	l.queue = append(l.queue, c)
	l.waiting += bytes
	if !l.working {
		l.working = true
		l.start(l.work)
	}
}

// take cuts a batch off the queue; without one the work is over.
func (l *local) take() (batch []*call) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, bytes := 0, 0
	for ; n < len(l.queue) && bytes < maxBatch; n++ {
		bytes += l.queue[n].bytes()
	}
	batch, l.queue = l.queue[:n:n], l.queue[n:]
	if len(l.queue) == 0 {
		l.queue = nil
	}
	l.waiting -= bytes
	if n == 0 {
		l.working = false
		l.idle.Broadcast()
	}
	return batch
}

// work empties the queue. If a callback exits the goroutine, another one goes on.
func (l *local) work() {
	goexit.Notify(l.drain, func(error) { l.start(l.work) })
}

func (l *local) drain() {
	for {
		for len(l.callbacks) > 0 {
			next := l.callbacks[0]
			l.callbacks[0] = nil
			l.callbacks = l.callbacks[1:]
			next()
		}

		batch := l.take()
		if len(batch) == 0 {
			return
		}
		l.apply(batch)
		for _, c := range batch {
			l.callbacks = append(l.callbacks, func() { l.announce(c) }, c.answer)
		}
	}
}

// apply carries the calls out, one after the other, and makes what they have changed durable.
func (l *local) apply(batch []*call) {
	made := l.change(batch)
	if len(made) == 0 || l.save == nil {
		return
	}
	if l.broken = l.save(made); l.broken != nil {
		for _, c := range batch { // a list may show, and a conflict rest on, what is not durable
			c.revision, c.entries, c.err = 0, nil, l.broken
		}
	}
}

func (l *local) change(batch []*call) (made []written) {
	l.table.mu.Lock()
	defer l.table.mu.Unlock()
	for _, c := range batch {
		switch {
		case c.err != nil:
		case l.broken != nil:
			c.err = l.broken
		case c.listed != nil:
			l.table.Scan(c.prefix, "", func(e Entry) bool {
				c.entries = append(c.entries, e)
				return !c.one
			})
		default:
			out := l.table.Commit(c.changes, l.limit-l.table.Bytes())
			if c.revision, c.err = out.Revision, failure(out, nil); c.err == nil {
				made = append(made, written{c.revision, c.changes})
			}
		}
	}
	return made
}

func (l *local) announce(c *call) {
	if c.listed == nil && c.err == nil {
		l.tell(c.revision, c.changes)
	}
}

func (c *call) answer() {
	if c.listed != nil {
		c.listed(plain.Clone(c.entries), c.err)
		return
	}
	c.committed(c.revision, c.err)
}
