package history

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/meros-project/meros/offer"
)

const (
	// A file takes no more records once it has segmentBytes, or has 1/segmentShare of the count or
	// of the age that is kept. Files are deleted whole.
	segmentBytes = 1 << 20
	segmentShare = 8
	// maxPending is how many bytes of records wait in memory for a disk that is full or hangs.
	maxPending = 16 << 20
)

// A log is a directory of numbered, append-only files. Each run of the slave begins a new file, so
// a torn end never needs repair.
type log struct {
	dir    string
	limits Limits
	logger *slog.Logger

	adding  sync.Mutex // never held during I/O
	pending []byte
	dropped int

	loading sync.Mutex // keeps two goroutines from reading the same files

	mu       sync.Mutex // for the fields below, and those of the segments
	segments []*segment // oldest first
	file     *os.File   // of the last segment; nil if the next record begins a new one
	next     uint64     // the number of the next file
	unsynced []string
}

// A segment is one file with its index.
type segment struct {
	path    string
	earlier bool // an earlier run wrote it, so its index is read when it is first needed
	loaded  bool
	index
}

// An index only grows, so a copy of it stays valid.
type index struct {
	entries []entry
	size    int
	newest  int64
}

// An entry lets a search skip most records without reading them.
type entry struct {
	ended         int64
	offset        uint32
	id, framework uint32 // hashes
	length        uint16 // of the body
	state         offer.State
}

func hash[T ~string](s T) uint32 { return crc32.ChecksumIEEE([]byte(s)) }

func (x *index) add(offset int, body []byte) {
	var r Record
	d := newDecoder(body)
	d.head(&r)
	x.entries = append(x.entries, entry{nanos(r.Ended), uint32(offset), hash(r.ID), hash(r.Framework), uint16(len(body)), r.State})
	x.size, x.newest = offset+frameHead+len(body), max(x.newest, nanos(r.Ended))
}

func openLog(dir string, limits Limits, logger *slog.Logger) (*log, error) {
	l := &log{dir: dir, limits: limits, logger: logger, next: 1}
	files, err := os.ReadDir(dir) // sorted, and the numbers have one width
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, f := range files {
		if n, err := strconv.ParseUint(f.Name(), 10, 63); err == nil {
			l.segments = append(l.segments, &segment{path: filepath.Join(dir, f.Name()), earlier: true})
			l.next = max(l.next, n+1)
		}
	}
	return l, nil
}

// load reads the index of an earlier run's file. Damage costs only the records that it touches.
func (l *log) load(s *segment) (index, error) {
	var x index
	content, err := os.ReadFile(s.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		if info, failed := os.Stat(s.path); failed == nil {
			x.newest = nanos(info.ModTime())
		} else {
			x.newest = nanos(time.Now())
		}
		return x, err // the file expires no sooner than its records, and is read again next time
	}
	intact := 0
	for offset, body := range frames(content[:min(len(content), math.MaxInt32)]) {
		x.add(offset, body)
		intact += frameHead + len(body)
	}
	if intact < len(content) {
		l.logger.Warn("skipping damaged records of ended tasks", "file", s.path, "bytes", len(content)-intact)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.index, s.loaded = x, true
	return x, nil
}

// A part is a segment as it was at one moment.
type part struct {
	path string
	index
}

// parts returns all segments, oldest first. Those that cannot be read have no entries, and the error
// is that of the first.
func (l *log) parts() (parts []part, err error) {
	l.loading.Lock()
	defer l.loading.Unlock()
	unread := map[int]*segment{}
	l.mu.Lock()
	for i, s := range l.segments {
		if parts = append(parts, part{s.path, s.index}); s.earlier && !s.loaded {
			unread[i] = s
		}
	}
	l.mu.Unlock()
	for i := range parts {
		if s := unread[i]; s != nil {
			var failed error
			parts[i].index, failed = l.load(s)
			err = cmp.Or(err, failed)
		}
	}
	return parts, err
}

func (l *log) add(r *Record) {
	l.adding.Lock()
	defer l.adding.Unlock()
	if len(l.pending) >= maxPending {
		l.dropped++
		return
	}
	l.pending = appendRecord(l.pending, r)
}

// flush writes the pending records, without a sync. What cannot be written stays pending.
func (l *log) flush() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.adding.Lock()
	batch := l.pending // add only appends to it
	l.adding.Unlock()
	done := 0
	var err error
	for done < len(batch) && err == nil {
		var n int
		n, err = l.write(batch[done:])
		done += n
	}
	l.adding.Lock()
	defer l.adding.Unlock()
	if l.pending = l.pending[done:]; len(l.pending) == 0 {
		l.pending = nil
	}
	return err
}

// write appends as many frames as the last segment takes, and returns their size.
func (l *log) write(batch []byte) (int, error) {
	if l.file == nil {
		if err := l.beginSegment(); err != nil {
			return 0, err
		}
	}
	s := l.segments[len(l.segments)-1]
	grown, full := s.index, false
	for offset, body := range frames(batch) {
		grown.add(s.size+offset, body)
		full = grown.size >= segmentBytes || len(grown.entries) > l.limits.Count/segmentShare ||
			grown.newest-grown.entries[0].ended > int64(l.limits.Age/segmentShare)
		if full {
			break
		}
	}
	n := grown.size - s.size
	if _, err := l.file.WriteAt(batch[:n], int64(s.size)); err != nil { // the next attempt overwrites a partial write
		return 0, err
	}
	s.index = grown
	if !slices.Contains(l.unsynced, s.path) {
		l.unsynced = append(l.unsynced, s.path)
	}
	if full {
		return n, l.endSegment()
	}
	return n, nil
}

func (l *log) beginSegment() error {
	if err := os.MkdirAll(l.dir, 0o700); err != nil {
		return err
	}
	path := filepath.Join(l.dir, fmt.Sprintf("%012d", l.next))
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	l.file, l.segments = f, append(l.segments, &segment{path: path})
	l.next++
	if !slices.Contains(l.unsynced, l.dir) {
		l.unsynced = append(l.unsynced, l.dir)
	}
	return nil
}

func (l *log) endSegment() error {
	f := l.file
	if f == nil {
		return nil
	}
	l.file = nil
	return f.Close()
}

// sync makes what was flushed durable. It holds no lock meanwhile, because the journal waits for flush.
func (l *log) sync() (err error) {
	l.mu.Lock()
	paths := l.unsynced
	l.unsynced = nil
	l.mu.Unlock()
	for _, path := range paths {
		if f, failed := os.Open(path); failed == nil { // it may have expired
			err = errors.Join(err, f.Sync(), f.Close())
		}
	}
	l.adding.Lock()
	defer l.adding.Unlock()
	if l.dropped > 0 {
		err = errors.Join(err, fmt.Errorf("%d records were dropped while the disk took none", l.dropped))
		l.dropped = 0
	}
	return err
}

// expire deletes the files that have only records beyond the limits.
func (l *log) expire(now time.Time) error {
	parts, err := l.parts()
	newer := 0
	for _, p := range slices.Backward(parts) {
		old := now.Sub(timeOf(p.newest)) > l.limits.Age
		if (old || newer >= l.limits.Count) && l.remove(p) {
			if failed := os.Remove(p.path); !errors.Is(failed, fs.ErrNotExist) {
				err = errors.Join(err, failed)
			}
		} else {
			newer += len(p.entries)
		}
	}
	return err
}

// remove takes a segment off the list, unless it has grown since p was made or is new and empty.
func (l *log) remove(p part) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.segments, func(s *segment) bool { return s.path == p.path })
	if i < 0 || l.segments[i].size != p.size || p.size == 0 && !l.segments[i].earlier {
		return false
	}
	if i == len(l.segments)-1 {
		_ = l.endSegment() // the file is deleted next
	}
	l.segments = slices.Delete(l.segments, i, i+1)
	return true
}

func (l *log) close() error {
	err := errors.Join(l.flush(), l.sync())
	l.mu.Lock()
	defer l.mu.Unlock()
	return errors.Join(err, l.endSegment())
}
