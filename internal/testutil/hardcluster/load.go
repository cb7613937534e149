//go:build linux

package hardcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// A kind is one sort of work that the cluster confirms.
type kind struct {
	name string
	// submit stores a new piece, and returns its ID. It is nil for work that only the start submits.
	submit func(ctx context.Context, number int) (id string, err error)
	// list returns the state of each piece that the cluster has.
	list func(context.Context, session) (map[string]state, error)
	// verify, if set, reads the result of a piece that has succeeded.
	verify func(ctx context.Context, s session, id string) error
}

// An entry is one piece of work that the cluster has confirmed.
type entry struct {
	at       time.Time
	kind, id string
}

func (e entry) String() string {
	return fmt.Sprintf("%s  %s %s", e.at.Format("2006-01-02T15:04:05.000Z07:00"), e.kind, e.id)
}

// A ledger lists confirmed work. It keeps a copy in a file, for people to read.
type ledger struct {
	path string

	mu      sync.Mutex
	entries []entry
}

func (l *ledger) add(kind, id string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := entry{at: time.Now(), kind: kind, id: id}
	l.entries = append(l.entries, e)
	file, err := os.OpenFile(l.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, e)
	return errors.Join(err, file.Close())
}

func (l *ledger) all() []entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.entries)
}

func (l *ledger) remove(lost map[entry]bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = slices.DeleteFunc(l.entries, func(e entry) bool { return lost[e] })
	var text strings.Builder
	for _, e := range l.entries {
		fmt.Fprintln(&text, e)
	}
	return os.WriteFile(l.path, []byte(text.String()), 0o644)
}

// A load submits one piece of work at a time, of each kind in turn.
type load struct {
	changing sync.Mutex // held by setLoad
	stop     func()     // nil while there is no load
	number   int        // of the last attempt; it belongs to the one goroutine that submits

	mu        sync.Mutex
	every     time.Duration
	failures  int
	lastError string
	failing   map[*kind]bool // its last submission failed
}

// isFailing is false under a load so light that a check may see no further attempt.
func (l *load) isFailing(k *kind) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failing[k] && l.every*time.Duration(len(l.failing)) < standstillLimit
}

func (c *Cluster) submit(ctx context.Context, k *kind) error {
	c.load.number++ // also after a failure, whose outcome is unknown
	id, err := k.submit(ctx, c.load.number)
	if err != nil {
		return err
	}
	return c.ledger.add(k.name, id)
}

func (c *Cluster) loadKinds() []*kind {
	return slices.DeleteFunc(slices.Clone(c.kinds), func(k *kind) bool { return k.submit == nil })
}

func (c *Cluster) confirmFirstWork(ctx context.Context) error {
	for _, k := range c.loadKinds() {
		if err := await(ctx, func() error { return c.submit(ctx, k) }); err != nil {
			return err
		}
	}
	return nil
}

// setLoad stops the load, and starts it anew unless every is zero.
func (c *Cluster) setLoad(every time.Duration) {
	l := &c.load
	l.changing.Lock()
	defer l.changing.Unlock()
	if l.stop != nil {
		l.stop()
		l.stop = nil
	}
	l.mu.Lock()
	l.every = every
	l.failing = map[*kind]bool{}
	for _, k := range c.loadKinds() {
		l.failing[k] = false
	}
	l.mu.Unlock()
	if every <= 0 {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { c.runLoad(ctx, every) })
	l.stop = func() {
		cancel()
		running.Wait()
	}
}

func (c *Cluster) runLoad(ctx context.Context, every time.Duration) {
	kinds := c.loadKinds()
	for turn := 0; ; turn++ {
		select {
		case <-ctx.Done():
			return
		case <-time.After(every):
		}
		k := kinds[turn%len(kinds)]
		err := c.submit(ctx, k)
		c.load.mu.Lock()
		c.load.failing[k] = err != nil
		if err != nil && ctx.Err() == nil {
			c.load.failures++
			c.load.lastError = time.Now().Format(time.TimeOnly) + " " + err.Error()
		}
		c.load.mu.Unlock()
	}
}
