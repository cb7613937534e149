// Package valuefiles keeps the large values of the frameworks' stores on a master's disk.
//
// The files are a cache of the log. They are never flushed and have no format: offsets and checksums
// are in memory, and each start rebuilds them from the snapshot and the log. Values are appended to
// segments. A segment is deleted when no table and no view of one refers to it any more.
package valuefiles

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/kvtable"
)

const (
	suffix              = ".values"
	defaultSegmentBytes = 16 << 20
	// spareSegments is the garbage that is tolerated besides half of the live bytes.
	spareSegments = 4
	// failureMemory is how long a failed write is reported, and no other is tried.
	failureMemory = 2 * time.Second
)

// Config configures Files.
type Config struct {
	// Dir is created with the first file. Required.
	Dir string
	// HotBytes is how much of the large values stays in memory. Defaults to none.
	HotBytes int64
	// Unlink removes the name of each file at once where the system allows it, so that nothing is left
	// even without Close. Defaults to false.
	Unlink bool
	// OnFailure is called when a value cannot be read back. It must not block. Defaults to none.
	OnFailure func(error)
}

// Files is a kvtable.Backing. It is safe for concurrent use.
type Files struct {
	cfg          Config
	segmentBytes int64

	mu       sync.Mutex
	use      Use
	active   *segment
	sealed   []*segment // that have live values
	open     map[*os.File]bool
	closed   bool
	writeErr error
	failedAt time.Time
}

// Use is the room that large values take, in bytes.
type Use struct {
	Hot, Cold int64
	Disk      int64 // Cold, and the garbage in the same segments
}

type segment struct {
	file       *os.File
	size, live int64
	spans      []*span
}

// A span is a cold value. Compaction moves it, so Files.mu guards segment, offset and released.
type span struct {
	segment             *segment
	owner               *Files
	offset, length, sum uint32
	released            bool
}

// New returns empty Files. It touches no disk.
func New(cfg Config) *Files {
	return &Files{cfg: cfg, segmentBytes: defaultSegmentBytes, open: map[*os.File]bool{}}
}

// RemoveStale deletes the files that an earlier process has left. A process that still has them open
// is not harmed.
func (f *Files) RemoveStale() {
	entries, _ := os.ReadDir(f.cfg.Dir) // it need not exist
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) {
			_ = os.Remove(filepath.Join(f.cfg.Dir, e.Name())) // it is never read
		}
	}
}

// Close deletes all files. Cold values cannot be read afterwards.
func (f *Files) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	for file := range f.open {
		discard(file)
	}
	clear(f.open)
}

func discard(file *os.File) {
	_ = file.Close()           // nothing in it is needed
	_ = os.Remove(file.Name()) // or else the next start does
}

// Use returns the room that is taken, and the error of a recent write that has failed.
func (f *Files) Use() (Use, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.use, f.recentFailure()
}

func (f *Files) recentFailure() error {
	if f.writeErr != nil && time.Since(f.failedAt) >= failureMemory {
		f.writeErr = nil
	}
	return f.writeErr
}

// Keep implements kvtable.Backing. A value that cannot be written stays in memory.
func (f *Files) Keep(value []byte) kvtable.Cold {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.use.Hot+int64(len(value)) > f.cfg.HotBytes {
		s := &span{owner: f, length: uint32(len(value)), sum: crc32.ChecksumIEEE(value)}
		if f.write(s, value) {
			f.use.Cold += int64(len(value))
			f.compact()
			return s
		}
	}
	f.use.Hot += int64(len(value))
	return nil
}

// Forget implements kvtable.Backing.
func (f *Files) Forget(bytes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.use.Hot -= int64(bytes)
}

// write appends a value to the active segment, and points the span to it.
func (f *Files) write(s *span, value []byte) bool {
	if f.closed || f.recentFailure() != nil {
		return false
	}
	var err error
	if f.active == nil || f.active.size >= f.segmentBytes {
		err = f.beginSegment()
	}
	if err == nil {
		_, err = f.active.file.WriteAt(value, f.active.size)
	}
	if err != nil {
		f.writeErr, f.failedAt = err, time.Now()
		return false
	}
	g := f.active
	s.segment, s.offset = g, uint32(g.size)
	g.spans = append(g.spans, s)
	g.size += int64(len(value))
	g.live += int64(len(value))
	f.use.Disk += int64(len(value))
	return true
}

func (f *Files) beginSegment() error {
	if err := os.MkdirAll(f.cfg.Dir, 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(f.cfg.Dir, "*"+suffix)
	if err != nil {
		return err
	}
	if f.cfg.Unlink {
		_ = os.Remove(file.Name()) // or else discard does
	}
	full := f.active
	f.active = &segment{file: file}
	f.open[file] = true
	runtime.AddCleanup(f.active, f.unreferenced, file)
	if full != nil {
		f.sealed = append(f.sealed, full)
		f.dropIfEmpty(full)
	}
	return nil
}

// unreferenced deletes the file of a segment that the garbage collector has found unreachable. Views
// have no end of their own that could say so.
func (f *Files) unreferenced(file *os.File) {
	f.mu.Lock()
	open := f.open[file]
	delete(f.open, file)
	f.mu.Unlock()
	if open {
		discard(file)
	}
}

func (f *Files) dropIfEmpty(g *segment) {
	if g.live == 0 && g != f.active {
		f.sealed = slices.DeleteFunc(f.sealed, func(other *segment) bool { return other == g })
		f.use.Disk -= g.size
		g.spans = nil
	}
}

// compact moves the live values of the emptiest segment, if there is much garbage. A queue that is
// worked off in order empties whole segments, and never needs it.
func (f *Files) compact() {
	if len(f.sealed) == 0 || f.use.Disk <= f.use.Cold+f.use.Cold/2+spareSegments*f.segmentBytes {
		return
	}
	g := slices.MinFunc(f.sealed, func(a, b *segment) int { return cmp.Compare(a.live, b.live) })
	for _, s := range g.spans {
		if s.released || s.segment != g {
			continue
		}
		value, err := s.readFrom(g, s.offset)
		if err != nil || !f.write(s, value) {
			return
		}
		g.live -= int64(s.length)
	}
	f.dropIfEmpty(g)
}

// Len implements kvtable.Cold, as do the next three.
func (s *span) Len() int    { return int(s.length) }
func (s *span) Sum() uint32 { return s.sum }

func (s *span) Read() ([]byte, error) {
	s.owner.mu.Lock()
	g, offset := s.segment, s.offset
	s.owner.mu.Unlock()
	return s.readFrom(g, offset)
}

func (s *span) Release() {
	f := s.owner
	f.mu.Lock()
	defer f.mu.Unlock()
	s.released = true
	s.segment.live -= int64(s.length)
	f.use.Cold -= int64(s.length)
	f.dropIfEmpty(s.segment)
}

func (s *span) readFrom(g *segment, offset uint32) ([]byte, error) {
	value := make([]byte, s.length)
	_, err := g.file.ReadAt(value, int64(offset))
	if err == nil && crc32.ChecksumIEEE(value) != s.sum {
		err = errors.New("the checksum does not match")
	}
	defer runtime.KeepAlive(g)
	if err == nil {
		return value, nil
	}
	err = fmt.Errorf("read %d bytes at offset %d of the value file %s: %w; nothing is lost, and a restart rebuilds the file from the log",
		s.length, offset, g.file.Name(), err)
	if report := s.owner.cfg.OnFailure; report != nil {
		report(err)
	}
	return nil, err
}
