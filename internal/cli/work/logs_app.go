package work

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

const (
	// maxLogInstances is how many instances are followed at a time.
	maxLogInstances = 100
	// maxLogLine is the length in bytes beyond which a line is split.
	maxLogLine = 64 << 10
	// logPoll is how often new instances are looked for.
	logPoll = time.Second
	// recentFailure is how long a failed instance is shown beside those that run. It exceeds the
	// longest default backoff of a crash loop.
	recentFailure = 6 * time.Minute
)

// marathonTaskID matches the ID of an instance's task: the app with _ for /, a UUID, and perhaps a
// container's name and an attempt. Reading it from the master's tasks needs no Marathon.
var marathonTaskID = lazy.Regexp(`^([a-z0-9._-]+)\.([0-9a-f]{8})(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}(\..+)?$`)

var attemptSuffix = lazy.Regexp(`\.\d+$`)

func withoutAttempt(id offer.TaskID) string { return attemptSuffix().ReplaceAllString(string(id), "") }

// instanceOf returns the app of a task and a short name for the task, or two empty strings.
func instanceOf(id offer.TaskID) (app, label string) {
	m := marathonTaskID().FindStringSubmatch(string(id))
	if m == nil {
		return "", ""
	}
	return "/" + strings.ReplaceAll(m[1], "_", "/"), m[1] + "." + m[2] + m[3]
}

// mergedLogs prints the output of several tasks, each line with its task's name in front.
type mergedLogs struct {
	client  *client.Client
	subject *subject
	tasks   []client.Task
	later   taskFeed

	// finished is set once no more tasks will start.
	finished atomic.Bool
	// unread counts the tasks that could not be followed to their end.
	unread atomic.Int64

	mu  sync.Mutex // keeps lines whole
	out io.Writer
	// read has each member's last task that was read to its end, by its ID without the attempt.
	read map[string]offer.TaskID
}

// currentInstances returns the instances that have not ended. Before them comes the last one that has failed,
// if that was recently, or the last one that has ended if none runs. A pod counts with all its containers.
func currentInstances(tasks []client.Task, now time.Time) []client.Task {
	runs := slices.ContainsFunc(tasks, func(t client.Task) bool { return t.State == offer.Running })
	var failed, ended string
	for _, t := range tasks {
		if t.State.Terminal() && !runs {
			ended = instanceKey(t.ID)
		}
		if t.State == offer.Failed && now.Sub(t.Updated) < recentFailure {
			failed = instanceKey(t.ID)
		}
	}
	var over, live []client.Task
	for _, t := range tasks {
		if !t.State.Terminal() {
			live = append(live, t)
		} else if instanceKey(t.ID) == cmp.Or(failed, ended) {
			over = append(over, t)
		}
	}
	return append(over, live...)
}

// instanceKey is the same for the tasks of one instance.
func instanceKey(id offer.TaskID) string { return marathonTaskID().FindStringSubmatch(string(id))[2] }

func (l *mergedLogs) print(ctx context.Context, out io.Writer, opts client.OutputOptions) error {
	l.out = out
	if opts.Follow {
		return l.follow(ctx, opts)
	}
	tasks, failed, matters := l.tasks, 0, false
	for _, t := range tasks {
		switch err := l.copy(ctx, t, opts); {
		case ctx.Err() != nil || isOutputError(err):
			return err
		case err != nil:
			opts.Warn(err)
			failed++
			if t.State != offer.Staging && t.State != offer.Starting && (!t.State.Terminal() || tasks[len(tasks)-1].State.Terminal()) {
				matters = true
			}
		}
	}
	if matters {
		return fmt.Errorf("the output of %d of the %d tasks of %s could not be read", failed, len(tasks), l.subject)
	}
	return nil
}

func isOutputError(err error) bool {
	return errors.As(err, new(*unwritten)) || errors.As(err, new(cmdutil.ExitCode))
}

// follow copies the output of the present and the later tasks until they have ended, ctx ends or the
// output fails.
func (l *mergedLogs) follow(ctx context.Context, opts client.OutputOptions) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var readers sync.WaitGroup
	defer readers.Wait()
	defer cancel(nil)
	warn := opts.Warn
	opts.Warn = func(err error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		warn(err)
	}
	places := make(chan struct{}, maxLogInstances)
	start := func(t client.Task, opts client.OutputOptions) {
		select {
		case places <- struct{}{}:
		default:
			l.unread.Add(1)
			opts.Warn(fmt.Errorf("not following %s: %d instances are followed already, which is the limit", t.ID, maxLogInstances))
			return
		}
		readers.Go(func() {
			defer func() { <-places }()
			if err := l.copy(ctx, t, opts); isOutputError(err) {
				cancel(err)
			} else if err != nil && ctx.Err() == nil {
				l.unread.Add(1)
				opts.Warn(err)
			}
		})
	}
	for tasks, first := l.tasks, true; first || len(tasks) > 0; first = false {
		for _, t := range tasks {
			start(t, opts)
		}
		opts.Tail = 0 // a new task is shown from its beginning
		var err error
		if tasks, err = l.later.await(ctx, opts.Warn); err != nil {
			return err
		}
	}
	l.finished.Store(true)
	readers.Wait()
	return context.Cause(ctx)
}

func (l *mergedLogs) copy(ctx context.Context, t client.Task, opts client.OutputOptions) error {
	_, label := instanceOf(t.ID)
	if o := l.subject.object; o != nil {
		label = strings.TrimPrefix(string(t.ID), o.Kind+"~"+o.Name+"~")
	}
	w := &prefixWriter{prefix: cmdutil.EscapeControls(cmp.Or(label, string(t.ID))) + " | ", mu: &l.mu, out: l.out}
	warn := opts.Warn
	opts.Warn = func(err error) { warn(fmt.Errorf("%s: %w", t.ID, err)) }
	err := copyUnlessLeftBehind(ctx, l.client, t, w, opts, func(context.Context) bool { return l.finished.Load() })
	err = errors.Join(err, w.flush())
	if err == nil && l.subject.kind == kindBatch {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.read[withoutAttempt(t.ID)] = t.ID
	}
	return err
}

// A prefixWriter writes whole lines, each with a prefix, to an output that it shares.
type prefixWriter struct {
	prefix  string
	mu      *sync.Mutex
	out     io.Writer
	pending []byte // an incomplete line
}

func (w *prefixWriter) Write(b []byte) (int, error) {
	var lines []byte
	rest := append(w.pending, b...)
	for {
		end := bytes.IndexByte(rest[:min(len(rest), maxLogLine+1)], '\n')
		next := end + 1
		if end < 0 {
			if len(rest) <= maxLogLine {
				break
			}
			end, next = maxLogLine, maxLogLine
		}
		lines = append(append(append(lines, w.prefix...), rest[:end]...), '\n')
		rest = rest[next:]
	}
	w.pending = slices.Clone(rest)
	w.mu.Lock()
	defer w.mu.Unlock()
	_, err := w.out.Write(lines)
	return len(b), err
}

// flush ends an incomplete last line.
func (w *prefixWriter) flush() (err error) {
	if len(w.pending) > 0 {
		_, err = w.Write([]byte{'\n'})
	}
	return err
}
