package work

import (
	"io"
	"io/fs"
	"os"
	"sync/atomic"
)

// takesData reports whether standard output is the result of one run, which a second attempt would
// spoil. A terminal, /dev/null, a file that is appended to and systemd's journal are logs instead.
func takesData(stdout io.Writer) bool {
	file, isFile := stdout.(*os.File)
	if !isFile {
		return false
	}
	info, err := file.Stat()
	if err != nil {
		return false
	}

	switch info.Mode().Type() {
	case 0:
		return !isAppending(file)
	case fs.ModeNamedPipe:
		return true
	case fs.ModeSocket: // some shells and runtimes make their pipes of sockets
		return os.Getenv("JOURNAL_STREAM") == ""
	}
	return false
}

// The states of an attemptWriter.
const (
	nothingWritten int32 = iota
	partWritten
	withdrawn
)

// An attemptWriter passes on the standard output of one attempt. The news of an attempt's end can
// overtake its output, so the first write and withdraw exclude each other.
type attemptWriter struct {
	out   io.Writer
	state atomic.Int32
}

func (w *attemptWriter) Write(p []byte) (int, error) {
	if len(p) == 0 || !w.settle(partWritten) {
		return len(p), nil
	}
	return w.out.Write(p)
}

// withdraw discards the attempt's output, unless part of it has been written. It reports whether
// another attempt may follow, which is always so for nil.
func (w *attemptWriter) withdraw() bool { return w == nil || w.settle(withdrawn) }

// settle enters a state unless the other one came first, and reports whether the writer is in it.
func (w *attemptWriter) settle(state int32) bool {
	w.state.CompareAndSwap(nothingWritten, state)
	return w.state.Load() == state
}
