package masterhttp

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// logTail is the least number of bytes that a Log keeps of the newest lines.
const logTail = 1 << 20

// A Log lets operators raise a master's log level for a while and read its newest lines. The zero
// value is ready, and safe for concurrent use.
type Log struct {
	raised atomic.Pointer[raisedLevel]

	mu      sync.Mutex
	tail    []byte
	dropped int64 // bytes before tail
}

type raisedLevel struct {
	level uint32
	until time.Time
}

// Handler returns next under the control of l. With keep, l also stores the lines.
func (l *Log) Handler(next slog.Handler, keep bool) slog.Handler {
	h := &logHandler{log: l, next: next}
	if keep {
		h.copy = slog.NewTextHandler(l, nil)
	}
	return h
}

// level is Mesos' verbosity: 0 is the configured level, and any higher one adds all messages.
func (l *Log) level() uint32 {
	if r := l.raised.Load(); r != nil && time.Now().Before(r.until) {
		return r.level
	}
	return 0
}

func (l *Log) raise(level uint32, d time.Duration) {
	l.raised.Store(&raisedLevel{level, time.Now().Add(d)})
}

// Write appends to the stored lines.
func (l *Log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tail = append(l.tail, b...)
	if len(l.tail) > 2*logTail {
		cut := len(l.tail) - logTail
		l.tail, l.dropped = append([]byte(nil), l.tail[cut:]...), l.dropped+int64(cut)
	}
	return len(b), nil
}

// read returns at most length bytes from offset, or from the oldest byte that is still kept, with
// their offset and the size of the whole log.
func (l *Log) read(offset, length int64) (data []byte, from, size int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	from, size = max(offset, l.dropped), l.dropped+int64(len(l.tail))
	data = l.tail[min(from, size)-l.dropped:] // bytes are never overwritten
	return data[:min(int64(len(data)), length)], from, size
}

type logHandler struct {
	log        *Log
	next, copy slog.Handler // copy may be nil
}

func (h *logHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level) || h.log.level() > 0
}

func (h *logHandler) Handle(ctx context.Context, r slog.Record) error {
	if h.copy != nil {
		_ = h.copy.Handle(ctx, r) // Log.Write cannot fail
	}
	return h.next.Handle(ctx, r)
}

func (h *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return h.derive(func(inner slog.Handler) slog.Handler { return inner.WithAttrs(attrs) })
}

func (h *logHandler) WithGroup(name string) slog.Handler {
	return h.derive(func(inner slog.Handler) slog.Handler { return inner.WithGroup(name) })
}

func (h *logHandler) derive(with func(slog.Handler) slog.Handler) slog.Handler {
	out := &logHandler{log: h.log, next: with(h.next)}
	if h.copy != nil {
		out.copy = with(h.copy)
	}
	return out
}
