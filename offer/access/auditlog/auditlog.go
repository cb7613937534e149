// Package auditlog writes audit records to a file as JSON lines, and rotates it by size.
package auditlog

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strconv"
	"sync"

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
	file   *os.File // nil after a failure to open it
	size   int64
	torn   bool // the file does not end with a newline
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
	f := &File{cfg: cfg}
	if err := f.open(); err != nil {
		return nil, fmt.Errorf("auditlog: %w", err)
	}
	return f, nil
}

func (f *File) open() error {
	file, err := os.OpenFile(f.cfg.Path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file", f.cfg.Path) // rotation would rename it
	}
	if err != nil {
		_ = file.Close()
		return err
	}
	last := []byte{'\n'}
	_, _ = file.ReadAt(last, max(info.Size()-1, 0))
	f.file, f.size, f.torn = file, info.Size(), last[0] != '\n'
	return nil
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
		err = f.write(append(line, '\n'))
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

func (f *File) write(line []byte) error {
	if f.file != nil && f.size > 0 && f.size+int64(len(line)) > f.cfg.MaxSize {
		if err := f.rotate(); err != nil {
			return err
		}
	}
	if f.file == nil {
		if err := f.open(); err != nil {
			return err
		}
	}
	if f.torn {
		line = append([]byte{'\n'}, line...)
	}
	n, err := f.file.Write(line)
	if f.size += int64(n); n > 0 {
		f.torn = line[n-1] != '\n'
	}
	return err
}

func (f *File) rotate() error {
	name := func(i int) string {
		if i == 0 {
			return f.cfg.Path
		}
		return f.cfg.Path + "." + strconv.Itoa(i)
	}
	// Shifting only up to the first gap keeps a rotation that fails repeatedly from eating old files.
	gap := 1
	for ; gap < f.cfg.Keep; gap++ {
		if _, err := os.Lstat(name(gap)); err != nil {
			break
		}
	}
	for i := gap; i > 0; i-- {
		if err := os.Rename(name(i-1), name(i)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	_ = f.file.Close()
	f.file = nil
	return nil
}

// Close flushes the file to disk and closes it. Later records are dropped.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	file := f.file
	f.file, f.closed = nil, true
	if file == nil {
		return nil
	}
	return errors.Join(file.Sync(), file.Close())
}
