// Package functionlog forwards the output of functions and warm workers to slave.Config.FunctionLog.
package functionlog

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"maps"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/sandboxfiles"
)

const (
	defaultFunctionLogRate = 1000
	functionLogPoll        = 250 * time.Millisecond
	// maxForwardedLine is where a line is cut.
	maxForwardedLine = 16 << 10
	// maxForwardedBytes is how much of one output a poll reads before it skips the rest.
	maxForwardedBytes = 4 * sandboxfiles.MaxFollow
	// maxForwardedReads ends the poll of an output that keeps growing. The next poll goes on.
	maxForwardedReads = offer.MaxOutputFiles + 8
)

// A Forwarder reads the sandboxes' files, and a queue precedes the logger, so a slow logger holds up
// no task. Its methods do nothing for nil.
type Forwarder struct {
	log     *slog.Logger
	files   *sandboxfiles.Reader
	rate    int
	queue   chan forwardedLine
	dropped atomic.Int64 // lines since the last warning
	skipped atomic.Bool  // some output was not even read

	mu         sync.Mutex
	containers map[string]*forwardedContainer
	quota      lineQuota
}

// A forwardedContainer has the attributes that hold for all of a container's lines.
type forwardedContainer struct {
	function, job, task, worker string

	mu      sync.Mutex
	quota   lineQuota
	outputs [2]forwardedOutput
}

type forwardedOutput struct {
	sandboxfiles.Cursor
	partial []byte // a line without its end
}

// A lineQuota counts the lines of the present second.
type lineQuota struct {
	second int64
	used   int
}

func (q *lineQuota) take(now time.Time, limit int) bool {
	if now.Unix() != q.second {
		*q = lineQuota{second: now.Unix()}
	}
	q.used++
	return q.used <= limit
}

// New returns a Forwarder of at most rate lines a second, or 1,000 for zero. It returns nil if log is nil.
func New(log *slog.Logger, rate int, files *sandboxfiles.Reader) *Forwarder {
	if log == nil {
		return nil
	}
	rate = cmp.Or(rate, defaultFunctionLogRate)
	return &Forwarder{log: log, files: files, rate: rate, queue: make(chan forwardedLine, 2*rate), containers: map[string]*forwardedContainer{}}
}

// Watch begins to follow a container if it runs a function. Of a recovered one, an earlier run has
// forwarded the beginning.
func (l *Forwarder) Watch(spec *isolation.Spec, recovered bool) {
	if l == nil || spec.Function == "" {
		return
	}
	c := &forwardedContainer{worker: string(spec.Executor)}
	sandbox := path.Join("/frameworks", string(spec.Framework), "executors", c.worker)
	if spec.Executor == "" {
		given, _ := envelope.Split(spec.Data)
		attempt, _ := envelope.ParseAttempt(given) // a first attempt may have none, and has its job's ID
		c.function, c.task = spec.Function, string(spec.Task)
		c.job = cmp.Or(attempt.Job, c.task)
		sandbox = path.Join("/frameworks", string(spec.Framework), "tasks", c.task)
	}
	for i, name := range [...]string{"stdout", "stderr"} {
		c.outputs[i] = forwardedOutput{Cursor: sandboxfiles.Cursor{Path: path.Join(sandbox, name), ToEnd: recovered}}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.containers[spec.Container] = c
}

// Finish forwards the last lines of a container that has ended, before its sandbox can be moved.
func (l *Forwarder) Finish(container string) {
	if l == nil {
		return
	}
	l.mu.Lock()
	c := l.containers[container]
	delete(l.containers, container)
	l.mu.Unlock()
	if c != nil {
		l.read(c, true)
	}
}

// Run forwards lines until ctx ends, and then those that are left.
func (l *Forwarder) Run(ctx context.Context) {
	if l == nil {
		return
	}
	poll, warn := time.NewTicker(functionLogPoll), time.NewTicker(time.Second)
	defer poll.Stop()
	defer warn.Stop()
	for {
		select {
		case line := <-l.queue:
			line.log(l.log)
		case <-poll.C:
			l.readAll()
		case <-warn.C:
			l.warnOfLoss()
		case <-ctx.Done():
			l.readAll()
			for len(l.queue) > 0 {
				(<-l.queue).log(l.log)
			}
			l.warnOfLoss()
			return
		}
	}
}

func (l *Forwarder) warnOfLoss() {
	if dropped, skipped := l.dropped.Swap(0), l.skipped.Swap(false); dropped > 0 || skipped {
		l.log.LogAttrs(context.Background(), slog.LevelWarn, "function output was not forwarded; it is still in the sandbox",
			slog.Int64("lines", dropped), slog.Bool("more", skipped), slog.Int("lines_per_second", l.rate))
	}
}

func (l *Forwarder) readAll() {
	l.mu.Lock()
	all := slices.Collect(maps.Values(l.containers))
	l.mu.Unlock()
	for _, c := range all {
		l.read(c, false)
	}
}

// read forwards the new lines of a container, and with last also those without an end.
func (l *Forwarder) read(c *forwardedContainer, last bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.outputs {
		o := &c.outputs[i]
		if o.Path == "" {
			continue
		}
		l.readOutput(c, o)
		if last {
			l.forward(c, o)
			o.Path = "" // a poll that has begun must not read the next container's
		}
	}
}

func (l *Forwarder) readOutput(c *forwardedContainer, o *forwardedOutput) {
	total := 0
	for range maxForwardedReads {
		if total > maxForwardedBytes {
			o.ToEnd, o.partial = true, nil
			l.skipped.Store(true)
		}
		data, lost := l.files.Next(&o.Cursor)
		if lost {
			l.skipped.Store(true)
		}
		if len(data) == 0 {
			return
		}
		total += len(data)
		for part := range bytes.Lines(data) {
			text, complete := bytes.CutSuffix(part, []byte{'\n'})
			o.partial = append(o.partial, text[:min(len(text), maxForwardedLine-len(o.partial))]...)
			if complete {
				l.forward(c, o)
			}
		}
	}
}

// forward queues an output's partial line, if the limits allow it.
func (l *Forwarder) forward(c *forwardedContainer, o *forwardedOutput) {
	text := bytes.TrimSuffix(o.partial, []byte{'\r'})
	o.partial = o.partial[:0]
	if len(text) == 0 {
		return
	}
	now := time.Now()
	if !c.quota.take(now, max(l.rate/2, 1)) || !l.takeQuota(now) {
		l.dropped.Add(1)
		return
	}
	select {
	case l.queue <- forwardedLine{from: c, stream: path.Base(o.Path), text: string(text)}:
	default:
		l.dropped.Add(1)
	}
}

func (l *Forwarder) takeQuota(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.quota.take(now, l.rate)
}
