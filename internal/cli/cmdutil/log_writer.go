package cmdutil

import (
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	logWriteTimeout = 250 * time.Millisecond
	maxLogBacklog   = 1 << 20 // bytes
)

// A logWriter keeps a log on a hung disk, or in a pipe that nobody reads, from blocking the program.
// A write is normally complete when it returns, so an exit or a crash loses nothing. Behind one that
// takes too long, lines are queued, and dropped once the queue is full.
type logWriter struct {
	out io.Writer

	mu       sync.Mutex
	backlog  []byte
	dropped  int
	flushing bool
}

func (w *logWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	if len(w.backlog) < maxLogBacklog {
		w.backlog = append(w.backlog, line...)
	} else {
		w.dropped++
	}
	idle := !w.flushing
	w.flushing = true
	w.mu.Unlock()
	if idle {
		done := make(chan struct{})
		go w.flush(done)
		select {
		case <-done:
		case <-time.After(logWriteTimeout):
		}
	}
	return len(line), nil
}

func (w *logWriter) flush(done chan<- struct{}) {
	defer close(done)
	for {
		w.mu.Lock()
		lines, dropped := w.backlog, w.dropped
		w.backlog, w.dropped, w.flushing = nil, 0, len(lines) > 0
		w.mu.Unlock()
		if len(lines) == 0 {
			return
		}
		if dropped > 0 {
			lines = fmt.Appendf(lines, "level=WARN msg=\"dropped lines while the log was blocked\" lines=%d\n", dropped)
		}
		_, _ = w.out.Write(lines) // there is nowhere to report it
	}
}
