// Package auditlog writes audit records to a file as JSON lines, and rotates it by size.
package auditlog

import (
	"cmp"
	"container/list"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/auth/auditstate"
	"github.com/meros-project/meros/internal/base/logfile"
	"github.com/meros-project/meros/internal/base/shareddir"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/offer/access"
)

// Config describes a log.
type Config struct {
	// Path is the file. Older ones are Path.1, Path.2 and so on, newest first. Required. Each process
	// needs a file of its own.
	Path string
	// MaxSize is the size in bytes at which the file is rotated. Defaults to 100 MiB.
	MaxSize int64
	// Keep is how many older files are kept, at most 1,000. Defaults to 10.
	Keep int
	// Logger is told when writing begins to fail, and when it works again. Defaults to none.
	Logger *slog.Logger
}

const (
	// writeTimeout is how long Audit waits for a disk that hangs, and closeTimeout how long Close does.
	writeTimeout, closeTimeout = time.Second, 5 * time.Second
	openTimeout                = 5 * time.Second
	maxBacklog                 = 16 << 20 // bytes
)

// A File is an access.Auditor. It hands each record to the operating system before Audit returns, but
// does not wait for the disk. If that takes over a second, up to 16 MiB of records wait in memory, and
// Audit no longer waits for them. Records that cannot be written or kept are counted and dropped, so
// that a full or hung disk does not stop the cluster.
type File struct {
	state
	cfg  Config
	file lineFile // belongs to the goroutine that writes

	mu           sync.Mutex
	backlog      list.List // of entry; a slice would keep programs from comparing a File
	backlogBytes int
	idle         chan struct{} // closed when the goroutine that writes has ended; nil without one
	hung         bool          // a write has timed out since the backlog was last empty
	lost         int
	closed       bool
}

type state = auditstate.State

const hungCause = "its disk does not answer"

type lineFile interface {
	WriteLine([]byte) error
	Close() error
}

// A lateFile is opened by its first write that succeeds. A nil line only opens it.
type lateFile struct {
	cfg  Config
	file *logfile.File
}

func (f *lateFile) WriteLine(line []byte) (err error) {
	if f.file == nil {
		f.file, err = logfile.Open(f.cfg.Path, f.cfg.MaxSize, f.cfg.Keep)
	}
	if err != nil || line == nil {
		return err
	}
	return f.file.WriteLine(line)
}

func (f *lateFile) Close() error {
	if f.file == nil {
		return nil
	}
	return f.file.Close()
}

type entry struct {
	line    []byte
	written chan struct{}
}

// Open opens a log for appending, and creates it with mode 0600 if necessary. If the disk does not
// answer within 5 s, Open succeeds, and records wait as they do for a write that hangs.
func Open(cfg Config) (*File, error) {
	switch {
	case cfg.Path == "":
		return nil, errors.New("auditlog: Config.Path: is required")
	case cfg.MaxSize < 0:
		return nil, fmt.Errorf("auditlog: Config.MaxSize %d: must not be negative", cfg.MaxSize)
	case cfg.Keep < 0 || cfg.Keep > 1000:
		return nil, fmt.Errorf("auditlog: Config.Keep %d: must be from 1 to 1000", cfg.Keep)
	}
	cfg.MaxSize, cfg.Keep = cmp.Or(cfg.MaxSize, 100<<20), cmp.Or(cfg.Keep, 10)
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}

	ctx, cancel := silence.Limit(context.Background(), openTimeout)
	defer cancel()
	file, err := shareddir.Do(ctx, cfg.Path, func(context.Context) (*logfile.File, error) {
		return logfile.Open(cfg.Path, cfg.MaxSize, cfg.Keep)
	})
	if err != nil && !shareddir.IsSilent(err) {
		return nil, fmt.Errorf("auditlog: %w", err)
	}

	f := &File{cfg: cfg, file: &lateFile{cfg, file}}
	if file == nil {
		f.enqueue(nil, nil)
		f.noteHung()
	}
	return f, nil
}

// Audit appends one line.
func (f *File) Audit(r access.Record) {
	r.Time = r.Time.UTC()
	line, err := json.Marshal(&r)
	written := f.enqueue(line, err)
	if written == nil {
		return
	}

	select {
	case <-written:
	case <-time.After(writeTimeout):
		f.noteHung()
	}
}

// enqueue returns nil if the caller is not to wait for the line.
func (f *File) enqueue(line []byte, err error) (written chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil
	}
	if err == nil && f.backlogBytes >= maxBacklog {
		err = errors.New(hungCause)
	}
	if err != nil {
		f.noteLost(err)
		return nil
	}

	written = make(chan struct{})
	f.backlog.PushBack(entry{line, written})
	f.backlogBytes += len(line)
	if f.idle == nil {
		f.idle = make(chan struct{})
		go f.writeBacklog()
	}

	if f.hung {
		return nil
	}
	return written
}

func (f *File) writeBacklog() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.backlog.Len() > 0 {
		next := f.backlog.Remove(f.backlog.Front()).(entry)
		f.backlogBytes -= len(next.line)

		f.mu.Unlock()
		err := f.file.WriteLine(next.line)
		f.mu.Lock()

		if err != nil {
			f.noteLost(err)
		} else if f.lost > 0 {
			f.cfg.Logger.Warn("the audit log is being written again", "path", f.cfg.Path, "dropped", f.lost)
			f.lost = 0
		}
		close(next.written)
	}

	close(f.idle)
	f.idle = nil
	f.hung = false
	if f.lost == 0 {
		auditstate.Set(&f.state, "")
	}
}

// noteLost counts a dropped record. The caller holds mu.
func (f *File) noteLost(err error) {
	f.lost++
	auditstate.Set(&f.state, "records are being dropped")
	if f.lost == 1 {
		f.cfg.Logger.Error("failed to write the audit log; records are being dropped", "path", f.cfg.Path, "err", err)
	}
}

func (f *File) noteHung() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.hung && f.idle != nil {
		f.hung = true
		auditstate.Set(&f.state, hungCause)
		f.cfg.Logger.Error("the audit log's disk does not answer; records wait in memory", "path", f.cfg.Path)
	}
}

// Close flushes the file to disk and closes it. It fails if that takes over 5 s. Later records are dropped.
func (f *File) Close() error {
	f.mu.Lock()
	idle, wasClosed := f.idle, f.closed
	f.closed = true
	f.mu.Unlock()
	if wasClosed {
		return nil
	}

	closed := make(chan error, 1)
	go func() {
		if idle != nil {
			<-idle
		}
		closed <- f.file.Close()
	}()

	select {
	case err := <-closed:
		return err
	case <-time.After(closeTimeout):
		return fmt.Errorf("auditlog: close %s: no answer in %v; the last records may be lost", f.cfg.Path, closeTimeout)
	}
}
