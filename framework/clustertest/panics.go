package clustertest

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/meros-project/meros/internal/proto/transport"
)

// failOnPanics returns a logger that also fails the test when an HTTP handler of a node panics.
// Its server would only close the connection, and most clients then try again. Log may be nil.
func failOnPanics(t testing.TB, log *slog.Logger) *slog.Logger {
	watcher := slog.NewTextHandler(panicWatcher{t}, &slog.HandlerOptions{Level: slog.LevelError})
	if log == nil {
		return slog.New(watcher)
	}
	return slog.New(slog.NewMultiHandler(log.Handler(), watcher))
}

type panicWatcher struct{ t testing.TB }

func (w panicWatcher) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(transport.HandlerPanicked)) {
		w.t.Errorf("clustertest: %s", bytes.ReplaceAll(line, []byte(`\n`), []byte("\n")))
	}
	return len(line), nil
}
