// Package startwatch has a master, slave or framework say why it has not started working, even without a
// logger. They keep trying for ever, so a wrong address would otherwise leave no trace.
package startwatch

import (
	"cmp"
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/retry"
)

const (
	warnAfter = 10 * time.Second
	// detectTime is how long a detector is asked for its side of the matter.
	detectTime = 100 * time.Millisecond
)

// NoLogger returns the logger of a user who has set none. It discards all but the warning of a Watch.
func NoLogger() *slog.Logger { return slog.New(unset{slog.DiscardHandler}) }

type unset struct{ slog.Handler }

func (h unset) WithAttrs([]slog.Attr) slog.Handler { return h }
func (h unset) WithGroup(string) slog.Handler      { return h }

// OrDefault returns log, or slog.Default if that is nil or from NoLogger.
func OrDefault(log *slog.Logger) *slog.Logger {
	if log == nil || IsUnset(log) {
		return slog.Default()
	}
	return log
}

// IsUnset reports whether log is from NoLogger.
func IsUnset(log *slog.Logger) bool {
	_, none := log.Handler().(unset)
	return none
}

// WarnLater warns through slog.Default unless it is stopped in time. It is for calls that wait for a
// start, before any logger is known.
func WarnLater(warning string) (stop func() bool) {
	return time.AfterFunc(warnAfter, func() { slog.Default().Warn(warning, "after", warnAfter) }).Stop
}

// A Watch observes one start.
type Watch struct {
	log       *slog.Logger
	over      atomic.Bool
	lastError atomic.Pointer[string]
	refusal   atomic.Pointer[string]
}

// New returns a Watch that warns through log, or through slog.Default if that is from NoLogger.
func New(log *slog.Logger) *Watch { return &Watch{log: log} }

// Logger returns the logger for the code that connects. The Watch keeps its latest attribute "err".
func (w *Watch) Logger() *slog.Logger { return w.Wrap(w.log) }

// Wrap is Logger on top of another logger.
func (w *Watch) Wrap(log *slog.Logger) *slog.Logger { return slog.New(recorder{log.Handler(), w}) }

// Refused records why the node and a master did not accept each other. That outranks the errors of the
// connection, which then just ends.
func (w *Watch) Refused(why string) { w.refusal.Store(&why) }

// Admitted says that a master has accepted the node.
func (w *Watch) Admitted() { w.over.Store(true) }

// Run logs the warning unless the node is admitted in time. Detector is the user's, or nil.
func (w *Watch) Run(ctx context.Context, detector election.Detector, warning string, args ...any) {
	if !retry.Sleep(ctx, warnAfter) || w.over.Swap(true) {
		return
	}

	OrDefault(w.log).Warn(warning, append(args, "after", warnAfter, "err", w.cause(ctx, detector))...)
}

func (w *Watch) cause(ctx context.Context, detector election.Detector) string {
	if last := cmp.Or(w.refusal.Load(), w.lastError.Load()); last != nil {
		return *last
	}

	if detector != nil { // one that waits gives its reason only when it is interrupted
		ctx, cancel := context.WithTimeout(ctx, detectTime)
		defer cancel()
		if _, err := detector.Detect(ctx, election.Peer{}); err != nil {
			return "Config.Detector finds no leader: " + err.Error()
		}
	}
	return "no master leads, or the leader has not answered"
}

type recorder struct {
	slog.Handler
	w *Watch
}

func (r recorder) WithAttrs(attrs []slog.Attr) slog.Handler {
	return recorder{r.Handler.WithAttrs(attrs), r.w}
}

func (r recorder) Enabled(ctx context.Context, level slog.Level) bool {
	return !r.w.over.Load() || r.Handler.Enabled(ctx, level)
}

func (r recorder) Handle(ctx context.Context, record slog.Record) error {
	for a := range record.Attrs {
		if a.Key == "err" {
			r.w.lastError.Store(new(a.Value.String()))
		}
	}
	if !r.Handler.Enabled(ctx, record.Level) {
		return nil
	}
	return r.Handler.Handle(ctx, record)
}
