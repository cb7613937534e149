// Package auditlog writes audit records to a file as JSON lines, and rotates it by size.
package auditlog

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/meros-project/meros/internal/base/logfile"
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

// A File is an access.Auditor. It hands each record to the operating system before Audit returns, but
// does not wait for the disk. Records that cannot be written are counted and dropped, so that a full
// disk does not stop the cluster.
type File struct {
	cfg Config

	mu     sync.Mutex
	file   *logfile.File
	lost   int
	closed bool
}

// Open opens a log for appending, and creates it with mode 0600 if necessary.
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
	file, err := logfile.Open(cfg.Path, cfg.MaxSize, cfg.Keep)
	if err != nil {
		return nil, fmt.Errorf("auditlog: %w", err)
	}
	return &File{cfg: cfg, file: file}, nil
}

// Audit appends one line.
func (f *File) Audit(r access.Record) {
	r.Time = r.Time.UTC()
	line, err := json.Marshal(&r)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return
	}
	if err == nil {
		err = f.file.WriteLine(line)
	}
	switch {
	case err != nil:
		if f.lost++; f.lost == 1 {
			f.cfg.Logger.Error("failed to write the audit log; records are being dropped", "path", f.cfg.Path, "err", err)
		}
	case f.lost > 0:
		f.cfg.Logger.Warn("the audit log is being written again", "path", f.cfg.Path, "dropped", f.lost)
		f.lost = 0
	}
}

// Close flushes the file to disk and closes it. Later records are dropped.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	return f.file.Close()
}
