package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

// maxMissedAttempts is how many attempts before the present one a Log catches up with.
const maxMissedAttempts = 10

// Log passes the output of a key's task to write, piece by piece. It begins with the present or last
// attempt. With opts.Follow it waits for the key to start, goes on through retries and takeovers, and
// returns when the task has ended or its record is gone. For a gang it reads the first member.
//
// Each piece comes with the position behind it. Pass that as from to resume there, in any process;
// the position is safe to take from your own users, since it can only name this key's attempts. It
// counts from the oldest output that is kept, so it drifts once a log is rotated. An empty from, or
// that of an earlier Start of the key, means the beginning of the present or last attempt. Write must
// not keep data, and its error ends the call.
//
// Masters is the *client.Client from meros.NewClient. Of opts, Tail and Ended are not allowed; Warn also learns of earlier
// attempts whose output cannot be read. The error is ErrNotFound if there is no such object or,
// without Follow, no such key.
func (c *Controller[Spec, Status]) Log(ctx context.Context, masters logSource, name, key, from string,
	opts client.OutputOptions, write func(data []byte, position string) error) error {
	r := &logReader{client: &c.client, copyLog: masters.Log, name: name, key: key, opts: opts, write: write}
	return r.run(ctx, from)
}

// A logSource is a client of package master/client. Naming that type in a method would make every
// importer compile the client's generic types.
type logSource = interface {
	Log(context.Context, offer.LogRef, io.Writer, client.OutputOptions) error
}

// A logState is what the leader knows of a key's log. The zero value is a key without a record.
type logState struct {
	first   offer.TaskID // the ID of the first attempt
	attempt int          // the present or last; 0 before the first
	live    bool         // that attempt may still print
	ended   bool         // no other follows
	stored  offer.FileRef
}

// A logReader is one call of Log.
type logReader struct {
	client    *leaderClient
	copyLog   func(context.Context, offer.LogRef, io.Writer, client.OutputOptions) error
	name, key string
	opts      client.OutputOptions
	write     func(data []byte, position string) error

	first    offer.TaskID
	sent     map[int]int64 // the bytes that write has got, by attempt
	writeErr error
}

func (r *logReader) run(ctx context.Context, from string) error {
	at, err := parseLogPosition(from)
	switch {
	case err != nil:
		return err
	case !controllercore.ValidKey(r.key):
		return invalid("Log: key %.100q: is not valid (allowed: %s)", r.key, controllercore.AllowedKeys)
	case r.opts.Tail != 0 || r.opts.Ended != nil:
		return invalid("Log: OutputOptions.Tail or Ended is set (allowed: neither; resume by a position)")
	}

	s, err := r.await(ctx, func(s logState) bool {
		awaitsKey := s.first == "" && from == ""
		awaitsAttempt := s.first != "" && s.attempt == 0 && !s.ended
		awaitsStart := awaitsKey || awaitsAttempt
		return !r.opts.Follow || !awaitsStart
	})
	switch {
	case err != nil:
		return err
	case s.first == "":
		return offer.Refuse(offer.ReasonUnknownID, fmt.Sprintf("controller: object %q has no task with the key %q", r.name, r.key))
	case s.attempt == 0:
		return nil
	}

	r.first, r.sent = s.first, map[int]int64{}
	if at.start != startOf(s.first) || at.attempt > s.attempt {
		return r.copyFrom(ctx, s.attempt, s)
	}
	r.sent[at.attempt] = at.offset
	return r.copyFrom(ctx, at.attempt, s)
}

// copyFrom copies an attempt and those after it. An endless task may also go back to an earlier one.
func (r *logReader) copyFrom(ctx context.Context, attempt int, s logState) error {
	for copied := false; ; {
		for n := max(attempt, s.attempt-maxMissedAttempts); n < s.attempt; n++ {
			if err := r.skipUnreadable(ctx, r.copyAttempt(ctx, n, "", nil)); err != nil {
				return err
			}
		}

		var changed bool
		var copyErr error
		if !copied && s.attempt > 0 {
			changed, copyErr = r.copyPresent(ctx, s)
		}
		stuck := copyErr != nil && s.live && !changed // no other attempt takes its place
		if !r.opts.Follow || s.ended || stuck || r.writeErr != nil {
			return copyErr
		}

		next, err := r.await(ctx, func(next logState) bool { return changed || next != s })
		if err != nil || next.first != r.first {
			return cmp.Or(err, copyErr)
		}
		if err := r.skipUnreadable(ctx, copyErr); err != nil {
			return err
		}

		copied = copyErr == nil && next.attempt == s.attempt && !next.live
		maps.DeleteFunc(r.sent, func(n int, _ int64) bool { return n < next.attempt-maxMissedAttempts })
		attempt, s = s.attempt+1, next
	}
}

// skipUnreadable returns an error only if it must end the call.
func (r *logReader) skipUnreadable(ctx context.Context, err error) error {
	if r.writeErr != nil || ctx.Err() != nil {
		return cmp.Or(r.writeErr, ctx.Err())
	}
	if err != nil && r.opts.Warn != nil {
		r.opts.Warn(err)
	}
	return nil
}

// copyPresent copies the attempt of s. With Follow, it does so until the leader knows of its end or
// has given it up, which is reported as changed.
func (r *logReader) copyPresent(ctx context.Context, s logState) (changed bool, _ error) {
	if !s.live || !r.opts.Follow {
		return false, r.copyAttempt(ctx, s.attempt, s.stored, nil)
	}

	watching, stop := context.WithCancel(ctx)
	defer stop() // write may panic
	over := make(chan struct{})
	go func() {
		defer close(over)
		_, err := r.await(watching, func(now logState) bool { return now != s })
		changed = err == nil || watching.Err() == nil // the next look-up finds an error again
	}()
	err := r.copyAttempt(ctx, s.attempt, "", over)
	stop()
	<-over
	return changed, err
}

// copyAttempt passes on what is new of an attempt's output. It follows that until over is closed,
// unless over is nil.
func (r *logReader) copyAttempt(ctx context.Context, attempt int, stored offer.FileRef, over <-chan struct{}) error {
	ref := offer.LogRef{Task: r.first, Stored: stored}
	if attempt > 1 {
		ref.Task += offer.TaskID("." + strconv.Itoa(attempt))
	}
	opts := r.opts
	opts.Follow, opts.Ended = over != nil, over
	if opts.Warn == nil {
		opts.Warn = func(error) {} // a service's output is always rotated, which is no error
	}
	return r.copyLog(ctx, ref, &attemptWriter{reader: r, attempt: attempt}, opts)
}

// An attemptWriter gets an attempt's output from its beginning.
type attemptWriter struct {
	reader  *logReader
	attempt int
	offset  int64
}

func (w *attemptWriter) Write(data []byte) (int, error) {
	r := w.reader
	w.offset += int64(len(data))
	fresh := min(w.offset-r.sent[w.attempt], int64(len(data)))
	if fresh <= 0 {
		return len(data), nil
	}

	r.sent[w.attempt] = w.offset
	position := logPosition{startOf(r.first), w.attempt, w.offset}
	if r.writeErr = r.write(data[int64(len(data))-fresh:], position.String()); r.writeErr != nil {
		return 0, r.writeErr
	}
	return len(data), nil
}

// await returns the key's state once that satisfies a condition.
func (r *logReader) await(ctx context.Context, holds func(logState) bool) (s logState, err error) {
	if s, err = r.lookUp(ctx); err != nil || holds(s) {
		return s, err
	}
	watchErr := r.client.watch(ctx, r.name, Filter{}, func(kindapi.Event) bool {
		s, err = r.lookUp(ctx)
		return err == nil && !holds(s)
	})
	return s, cmp.Or(err, watchErr)
}

func (r *logReader) lookUp(ctx context.Context) (logState, error) {
	reply, err := r.client.call(ctx, controllercore.Request{Verb: controllercore.Get, Name: r.name, Key: r.key})
	if errors.Is(err, ErrNotFound) && r.first != "" { // its deletion ends the log
		return logState{}, nil
	}
	i := slices.IndexFunc(reply.Object.Tasks, func(t kindapi.Task) bool { return t.Key == r.key })
	if i < 0 {
		return logState{}, err
	}

	t := reply.Object.Tasks[i]
	s := logState{ended: t.Ended, live: t.State != kindapi.Waiting && !t.Ended}
	if s.first, s.attempt = recovery.SplitAttempt(t.ID); s.attempt == 0 {
		s.first, s.attempt = t.ID, 1
	}
	launched := t.Slave != "" || s.attempt > 1 // for a reply without a Log
	if reply.Log != nil {
		launched, s.stored = reply.Log.Task != "", reply.Log.Stored
	}
	if !launched {
		s.attempt = 0
	}
	return s, nil
}

// startOf returns the part of a task's ID that tells one Start of a key from another.
func startOf(first offer.TaskID) string {
	parts := strings.SplitN(string(first), "~", 4)
	return parts[len(parts)-1]
}

// A logPosition is written as START.ATTEMPT.OFFSET.
type logPosition struct {
	start   string
	attempt int
	offset  int64
}

func (p logPosition) String() string { return fmt.Sprintf("%s.%d.%d", p.start, p.attempt, p.offset) }

func parseLogPosition(text string) (p logPosition, _ error) {
	if text == "" {
		return p, nil
	}
	if parts := strings.SplitN(text, ".", 3); len(parts) == 3 {
		p.start = parts[0]
		p.attempt, _ = strconv.Atoi(parts[1])
		p.offset, _ = strconv.ParseInt(parts[2], 10, 64)
	}
	if p.attempt < 1 || p.offset < 0 || p.String() != text {
		return p, invalid("Log: position %.80q: is not valid (allowed: one that Log has passed on, or none)", text)
	}
	return p, nil
}
