// Package shareddir makes file calls on a directory whose server may stop answering, such as a hard
// NFS mount. The kernel does not interrupt such a call, so it runs in a goroutine that the caller can
// abandon.
//
// A caller leaves when its context ends, or when the call has made no progress for too long. An
// abandoned change may still take effect, so later calls on the same name wait until it has returned.
// That holds within one process only.
package shareddir

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/silence"
)

const (
	// readSilence and changeSilence are how long a call may make no progress. A change has longer,
	// because a flush reports none.
	readSilence, changeSilence = time.Minute, 2 * time.Minute
	// grace is how long a caller stays after its context has ended. A call on a working disk is then
	// over when its caller returns.
	grace = 250 * time.Millisecond
	// maxCalls bounds the threads that one directory can block. Further calls wait.
	maxCalls = 256
)

// IsSilent reports whether err is that of a call that was given up for lack of progress.
func IsSilent(err error) bool {
	failure, ok := errors.AsType[*fs.PathError](err)
	return ok && failure.Op == waitOp && errors.As(failure.Err, new(silence.Error))
}

const waitOp = "wait for"

// waitError never matches fs.ErrNotExist, whatever the cause of ctx.
func waitError(ctx context.Context, dir string) error {
	cause := ctx.Err()
	if silence.Passed(ctx) {
		cause = context.Cause(ctx)
	}
	return &fs.PathError{Op: waitOp, Path: dir, Err: cause}
}

// Do returns the result of a call that uses dir. The call must share no memory with its caller, and
// may report its progress to its context with silence.Progress. If it returns an io.Closer after it
// was abandoned, that is closed.
func Do[T any](ctx context.Context, dir string, call func(context.Context) (T, error)) (T, error) {
	return run(ctx, request{dir: dir}, call)
}

// Read is Do for a call that depends on a name in dir, which is a path with slashes. A name that is
// empty or ends with a slash stands for all that is below it.
func Read[T any](ctx context.Context, dir, name string, call func(context.Context) (T, error)) (T, error) {
	return run(ctx, request{dir: dir, name: name, ordered: true}, call)
}

// Change is Read for a call that creates, replaces or removes the name.
func Change(ctx context.Context, dir, name string, call func(context.Context) error) error {
	_, err := run(ctx, request{dir: dir, name: name, ordered: true, changes: true}, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, call(ctx)
	})
	return err
}

type request struct {
	dir, name string
	ordered   bool // it waits for abandoned changes of the name
	changes   bool
}

func (r request) dependsOn(changed string) bool {
	isPrefix := r.name == "" || strings.HasSuffix(r.name, "/")
	return r.ordered && (changed == r.name || isPrefix && strings.HasPrefix(changed, r.name))
}

func run[T any](parent context.Context, r request, call func(context.Context) (T, error)) (none T, _ error) {
	limit := readSilence
	if r.changes {
		limit = changeSilence
	}
	ctx, cancel := silence.Limit(parent, limit)
	defer cancel()

	d := use(r.dir)
	if !d.admit(ctx, r) {
		d.release()
		return none, waitError(ctx, r.dir)
	}

	var value T
	var err error
	taken, abandoned, ended := make(chan struct{}), make(chan struct{}), make(chan struct{})
	go func() {
		defer d.release()
		defer d.finish(ended)

		value, err = call(ctx)
		select {
		case taken <- struct{}{}:
		case <-abandoned:
			if opened, ok := any(value).(io.Closer); ok && err == nil {
				_ = opened.Close()
			}
		}
	}()

	if !await(ctx, taken) {
		if r.changes {
			d.noteAbandoned(ended, r.name)
		}
		close(abandoned)
		return none, waitError(ctx, r.dir)
	}

	if err == nil {
		silence.Progress(parent)
	}
	return value, err
}

// await reports whether done was ready before the grace after the end of ctx.
func await(ctx context.Context, done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	case <-ctx.Done():
	}

	select {
	case <-done:
		return true
	case <-time.After(grace):
		return false
	}
}

// A directory has the calls on one path. It exists only while there are any.
type directory struct {
	path  string
	slots chan struct{}

	// mu guards the rest.
	users     int
	abandoned map[chan struct{}]string // the names of changes, by a channel that is closed at their end
}

var (
	mu          sync.Mutex
	directories = map[string]*directory{}
)

func use(path string) *directory {
	path = filepath.Clean(path)
	mu.Lock()
	defer mu.Unlock()

	d := directories[path]
	if d == nil {
		d = &directory{path: path, slots: make(chan struct{}, maxCalls), abandoned: map[chan struct{}]string{}}
		directories[path] = d
	}
	d.users++
	return d
}

func (d *directory) release() {
	mu.Lock()
	defer mu.Unlock()

	d.users--
	if d.users == 0 {
		delete(directories, d.path)
	}
}

// admit takes a slot once no abandoned change is in the request's way. It fails if ctx has ended, so
// the queued deletions of a deposed leader never start.
func (d *directory) admit(ctx context.Context, r request) bool {
	for {
		select {
		case d.slots <- struct{}{}:
		case <-ctx.Done():
			return false
		}

		obstacle := d.obstacleTo(r)
		if obstacle == nil && ctx.Err() == nil {
			return true
		}

		<-d.slots
		select {
		case <-obstacle:
		case <-ctx.Done():
			return false
		}
	}
}

// obstacleTo returns the end of an abandoned change that a request depends on, or nil.
func (d *directory) obstacleTo(r request) <-chan struct{} {
	mu.Lock()
	defer mu.Unlock()

	for ended, name := range d.abandoned {
		if r.dependsOn(name) {
			return ended
		}
	}
	return nil
}

func (d *directory) noteAbandoned(ended chan struct{}, name string) {
	mu.Lock()
	defer mu.Unlock()
	d.abandoned[ended] = name
}

func (d *directory) finish(ended chan struct{}) {
	mu.Lock()
	delete(d.abandoned, ended)
	mu.Unlock()

	close(ended)
	<-d.slots
}
