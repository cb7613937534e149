package raft

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// An hcLogger passes the library's log to slog. Its errors become warnings, because nearly all of
// them say that a peer did not answer.
type hcLogger struct {
	l       *slog.Logger
	name    string
	args    []any
	repeats *repeatFilter
}

func newHCLogger(l *slog.Logger) hclog.Logger {
	return hcLogger{l: l, name: "raft", repeats: &repeatFilter{}}
}

// A repeatFilter counts recent lines. The library repeats some several times a second while a peer
// is down.
type repeatFilter struct {
	mu     sync.Mutex
	since  time.Time
	counts map[string]int // by message, and by message and subject
}

const (
	repeatInterval = 30 * time.Second
	maxRepeats     = maxPeers // of one message in an interval
)

// allow reports whether a line may be logged, and counts it. A warning is logged once in an interval
// for each subject, which is its first value.
func (r *repeatFilter) allow(level slog.Level, msg string, args []any) bool {
	subject := msg + "\x00"
	if len(args) > 1 && level == slog.LevelWarn {
		subject += fmt.Sprint(args[1])
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.since) >= repeatInterval {
		r.since, r.counts = time.Now(), map[string]int{}
	}
	warned := level == slog.LevelWarn && r.counts[subject] > 0
	if warned || r.counts[msg] >= maxRepeats {
		return false
	}
	r.counts[msg]++
	r.counts[subject]++
	return true
}

// reservedKeys are slog's own. The library uses "time" too, which a JSON line would then have twice.
var reservedKeys = []string{slog.TimeKey, slog.LevelKey, slog.MessageKey, slog.SourceKey}

func (h hcLogger) Log(level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	switch level {
	case hclog.Info:
		to = slog.LevelInfo
	case hclog.Warn, hclog.Error:
		to = slog.LevelWarn
	case hclog.Off:
		return
	}
	if to > slog.LevelDebug && !h.repeats.allow(to, msg, args) {
		to = slog.LevelDebug
	}
	if !h.l.Enabled(context.Background(), to) {
		return
	}
	for i, a := range args {
		if key, _ := a.(string); i%2 == 0 && slices.Contains(reservedKeys, key) {
			args[i] = "raft_" + key
		}
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			if format, ok := f[0].(string); ok {
				args[i] = fmt.Sprintf(format, f[1:]...)
			}
		}
	}
	h.l.Log(context.Background(), to, msg, args...)
}

func (h hcLogger) Trace(msg string, args ...any) { h.Log(hclog.Trace, msg, args...) }
func (h hcLogger) Debug(msg string, args ...any) { h.Log(hclog.Debug, msg, args...) }
func (h hcLogger) Info(msg string, args ...any)  { h.Log(hclog.Info, msg, args...) }
func (h hcLogger) Warn(msg string, args ...any)  { h.Log(hclog.Warn, msg, args...) }
func (h hcLogger) Error(msg string, args ...any) { h.Log(hclog.Error, msg, args...) }

func (h hcLogger) IsTrace() bool { return false }
func (h hcLogger) IsDebug() bool { return h.l.Enabled(context.Background(), slog.LevelDebug) }
func (h hcLogger) IsInfo() bool  { return h.l.Enabled(context.Background(), slog.LevelInfo) }
func (h hcLogger) IsWarn() bool  { return h.l.Enabled(context.Background(), slog.LevelWarn) }
func (h hcLogger) IsError() bool { return h.IsWarn() }

func (h hcLogger) ImpliedArgs() []any { return h.args }
func (h hcLogger) Name() string       { return h.name }

func (h hcLogger) With(args ...any) hclog.Logger {
	return hcLogger{l: h.l.With(args...), name: h.name, args: append(h.args[:len(h.args):len(h.args)], args...), repeats: h.repeats}
}

func (h hcLogger) Named(name string) hclog.Logger      { return h.ResetNamed(h.name + "." + name) }
func (h hcLogger) ResetNamed(name string) hclog.Logger { h.name = name; return h }
func (h hcLogger) SetLevel(hclog.Level)                {}
func (h hcLogger) GetLevel() hclog.Level {
	if h.IsDebug() {
		return hclog.Debug
	}
	return hclog.Info
}

func (h hcLogger) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return slog.NewLogLogger(h.l.Handler(), slog.LevelInfo)
}
func (h hcLogger) StandardWriter(o *hclog.StandardLoggerOptions) io.Writer {
	return h.StandardLogger(o).Writer()
}
