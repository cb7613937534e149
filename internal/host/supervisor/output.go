//go:build unix

package supervisor

import (
	"cmp"
	"context"
	"errors"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/proto/stream"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// drainTimeout bounds the wait for the last output of a container whose processes have ended.
const drainTimeout = 10 * time.Second

// The buffer for a task's output grows from minReadBytes to maxReadBytes while reads fill it. Most
// tasks print little.
const minReadBytes, maxReadBytes = 2 << 10, 2 * stream.MaxData

var outputKinds = [2]stream.Kind{stream.Stdout, stream.Stderr}

// taskStreams are a task's input and output. The supervisor copies the output into files whether or
// not a slave is running, and passes it to attached sessions.
type taskStreams struct {
	sandbox  *os.File
	stdin    *os.File // nil if the task reads nothing
	terminal *os.File // if not nil, it is also stdin
	sources  []*os.File
	copiers  sync.WaitGroup
	cost     outputCost

	awaited       context.Context // lasts while the first session is waited for; nil if it is not
	cancelAwaited context.CancelFunc

	logMu          sync.Mutex    // guards this group of fields, since checks write to stderr too
	stdout, stderr *rotatingFile // nil after drain
	lastReport     []byte
	lastReportAt   time.Time

	mu          sync.Mutex
	subscribers map[*subscriber]bool
	lossless    *subscriber // the one that the task waits for, or nil
	passed      [3]int64    // bytes of stdin, stdout and stderr; see isolation.Attached
	draining    bool        // the task is stopping, or its processes have ended
	finished    bool        // no more output will come
	hasWriter   bool        // an attached session writes to stdin
	stdinClosed bool
	// An interactive task keeps its latest output, such as a prompt, for the first session.
	keepsBacklog bool
	backlog      []chunk
	backlogBytes int
}

// openStreams opens the task's stdin, stdout and stderr. It returns the child's ends, which the
// caller closes even after an error. The output files are opened before the task runs, so that it
// cannot put links in their place.
func (s *supervised) openStreams() (files []*os.File, err error) {
	t, user := &s.streams, s.Plan.User
	t.subscribers, t.cost.cpus = map[*subscriber]bool{}, s.OutputCPUs
	if t.sandbox, err = openSandbox(s.Sandbox); err != nil {
		return nil, err
	}
	if t.stdout, err = openRotatingFile(t.sandbox, "stdout", user, s.OutputBytes, s.OutputFiles); err != nil {
		return nil, err
	}
	if t.stderr, err = openRotatingFile(t.sandbox, "stderr", user, s.OutputBytes, s.OutputFiles); err != nil {
		return nil, err
	}
	t.passed = [3]int64{0, t.stdout.size, t.stderr.size}
	want := cmp.Or(s.Streams, &offer.Streams{})
	t.keepsBacklog = want.Stdin || want.Terminal != nil
	if t.keepsBacklog {
		t.awaited, t.cancelAwaited = context.WithTimeout(context.Background(), firstSessionWait)
	}
	if want.Terminal != nil {
		master, tty, err := openTerminal(*want.Terminal)
		if err != nil {
			return nil, err
		}
		t.terminal, t.stdin = master, master
		t.copy(master, stream.Stdout, t.stdout)
		return []*os.File{tty, tty, tty}, chownTo(user, tty)
	}
	files = make([]*os.File, 3)
	if files[0], t.stdin, err = openInput(want.Stdin, user); err != nil {
		return files, err
	}
	for i, log := range []*rotatingFile{t.stdout, t.stderr} {
		var source *os.File
		if source, files[1+i], err = openPipe(user); err != nil {
			return files, err
		}
		t.copy(source, outputKinds[i], log)
	}
	return files, nil
}

// openInput returns a pipe for a child's stdin, or /dev/null and no writer.
func openInput(wanted bool, user *isolation.User) (r, w *os.File, err error) {
	if !wanted {
		r, err = os.Open(os.DevNull)
		return r, nil, err
	}
	return openPipe(user)
}

// openPipe returns a pipe that belongs to the user.
func openPipe(user *isolation.User) (r, w *os.File, err error) {
	if r, w, err = os.Pipe(); err != nil {
		return nil, nil, err
	}
	// A task that changes its user must still open /dev/stdout. Only a pipe's holders have a path to it.
	_ = w.Chmod(0o666) // not every system lets a pipe have a mode
	if err = chownTo(user, w); err != nil {
		closeFiles(r, w)
		return nil, nil, err
	}
	return r, w, nil
}

// chownTo gives a file, pipe or terminal to a user. Nil leaves it with the supervisor's.
func chownTo(u *isolation.User, f *os.File) error {
	if u == nil {
		return nil
	}
	err := f.Chown(u.UID, u.GID)
	if errors.Is(err, syscall.EINVAL) { // a system whose pipes have no owner
		return nil
	}
	return err
}

// copy starts to copy one output to its file and to the subscribers, until its last writer has gone.
func (t *taskStreams) copy(from *os.File, kind stream.Kind, to *rotatingFile) {
	t.sources = append(t.sources, from)
	t.copiers.Go(func() {
		defer from.Close()
		meter := outputMeter{cost: &t.cost, began: time.Now()}
		defer meter.stop()
		readOutput(from, maxReadBytes, func(b []byte) bool {
			t.logMu.Lock()
			_, _ = to.Write(b)
			t.publish(kind, b) // in the order of the file
			t.logMu.Unlock()
			t.pace()
			meter.afterRead()
			return true
		})
	})
}

// readOutput passes what a pipe or terminal yields to use, at most maxRead bytes at a time, until
// the last writer has gone or use returns false. After a read deadline it passes on what is still
// buffered: the deadline is for a writer that stays, and use may have been slow.
func readOutput(from *os.File, maxRead int, use func([]byte) bool) {
	b := make([]byte, minReadBytes)
	for {
		n, err := from.Read(b)
		if n > 0 && !use(b[:n]) {
			return
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			readBuffered(from, b, use)
		}
		if err != nil {
			return
		}
		if n == len(b) && n < maxRead {
			b = make([]byte, min(4*n, maxRead))
		}
	}
}

// readBuffered passes on what a pipe holds, without waiting for more.
func readBuffered(from *os.File, b []byte, use func([]byte) bool) {
	const maxPipeBytes = 1 << 20 // the largest pipe that an unprivileged process can have
	raw, err := from.SyscallConn()
	if err != nil {
		return
	}
	for left := maxPipeBytes; left > 0; {
		n := 0
		_ = raw.Control(func(fd uintptr) { n, _ = syscall.Read(int(fd), b) })
		if n <= 0 || !use(b[:n]) {
			return
		}
		left -= n
	}
}

// drain returns when all output is in the files. The container's processes must have ended.
func (t *taskStreams) drain() {
	t.stopPacing()
	for _, f := range t.sources {
		_ = f.SetReadDeadline(time.Now().Add(drainTimeout))
	}
	t.copiers.Wait()

	t.logMu.Lock()
	defer t.logMu.Unlock()
	for _, log := range []*rotatingFile{t.stdout, t.stderr} {
		if log != nil {
			log.close()
		}
	}
	t.stdout, t.stderr = nil, nil
	closeFiles(t.sandbox)
}

// finish ends the subscribers' output. exit is nil if the task never started.
func (t *taskStreams) finish(exit *offer.Exit) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.finished = true
	for sub := range t.subscribers {
		sub.end(exit)
	}
}
