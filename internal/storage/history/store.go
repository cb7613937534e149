package history

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// maxAnswerBytes bounds the records of one answer, so that it does not hold up status updates.
const maxAnswerBytes = 256 << 10

// Limits say what a Store keeps at least: the newest Count records that are younger than Age.
type Limits struct {
	Count int
	Age   time.Duration
}

// A Store holds a slave's records. It is safe for concurrent use.
type Store struct {
	// The tasks of custom executors have a log and limits of their own. They leave no sandboxes and
	// may be very many, and must not displace the records of tasks whose sandboxes are kept.
	tasks, executorTasks *log
}

// Open opens the store in dir, which is created with the first record. It reads no file yet.
func Open(dir string, limits Limits, logger *slog.Logger) (*Store, error) {
	tasks, err := openLog(filepath.Join(dir, "tasks"), limits, logger)
	if err != nil {
		return nil, err
	}
	executorTasks, err := openLog(filepath.Join(dir, "executor-tasks"), limits, logger)
	if err != nil {
		return nil, err
	}
	return &Store{tasks, executorTasks}, nil
}

// Add queues a record for Flush. It never waits for the disk.
func (s *Store) Add(r *Record, ownSandbox bool) {
	if ownSandbox {
		s.tasks.add(r)
	} else {
		s.executorTasks.add(r)
	}
}

// Flush writes the queued records, so that they survive the end of the process.
func (s *Store) Flush() error { return errors.Join(s.tasks.flush(), s.executorTasks.flush()) }

// Sync makes the queued records survive a power cut too. It costs nothing if there are none.
func (s *Store) Sync() error { return errors.Join(s.Flush(), s.tasks.sync(), s.executorTasks.sync()) }

// Expire deletes records that are beyond the limits.
func (s *Store) Expire(now time.Time) error {
	return errors.Join(s.tasks.expire(now), s.executorTasks.expire(now))
}

// Close syncs and closes the store.
func (s *Store) Close() error { return errors.Join(s.tasks.close(), s.executorTasks.close()) }

// Answer answers the leader for the slave with this ID. live returns the record of a task that has
// not ended, or nil. output reads an OutputPart.
func (s *Store) Answer(ctx context.Context, slave offer.SlaveID, m *message.HistoryQuery,
	live func(offer.FrameworkID, offer.TaskID) *Record, output func(OutputPart) (data []byte, more bool, err error)) *message.HistoryAnswer {
	answer := &message.HistoryAnswer{Seq: m.Seq}
	before, err := ParseCursor(m.Before)
	q := Query{Before: before, Limit: int(min(max(m.Limit, 1), MaxLimit))}
	if err := cmp.Or(err, json.Unmarshal(m.Filter, &q)); err != nil {
		answer.Error = "does not understand the query: " + err.Error()
		return answer
	}
	if q.Output != nil {
		if answer.Records, answer.More, err = output(*q.Output); err != nil {
			answer.Error = err.Error()
		}
		return answer
	}
	q.Slave = slave // the sandboxes of an earlier ID are not served either
	if q.Live {
		if r := live(q.Framework, q.ID); r != nil {
			answer.Records = appendRecord(nil, r)
			return answer
		}
	}
	records, err := s.search(ctx, &q)
	if err != nil {
		answer.Error = "cannot read all of its history: " + err.Error()
	}
	for i := range records {
		if i == q.Limit || len(answer.Records) > maxAnswerBytes {
			answer.More = true
			break
		}
		answer.Records = appendRecord(answer.Records, &records[i])
	}
	return answer
}

// Roles returns the roles of the newest records that match, each once. It skips files that cannot be read.
func (s *Store) Roles(ctx context.Context, q *Query) (roles []string) {
	records, _ := s.search(ctx, q)
	for i := range records {
		if role := records[i].Role; !slices.Contains(roles, role) {
			roles = append(roles, role)
		}
	}
	return roles
}

// search returns the newest records that match, up to one more than the limit. With an error, they are
// those of the files that could be read.
func (s *Store) search(ctx context.Context, q *Query) ([]Record, error) {
	_ = s.Flush() // Sync reports it; the older records can still be read
	parts, errTasks := s.tasks.parts()
	more, errExecutors := s.executorTasks.parts()
	parts, failed := append(parts, more...), cmp.Or(errTasks, errExecutors)
	slices.SortFunc(parts, func(a, b part) int { return cmp.Compare(b.newest, a.newest) })
	x := search{q: q, visible: q.Viewer.filter(ctx), from: nanos(q.Since), to: math.MaxInt64}
	if !q.Until.IsZero() {
		x.to = nanos(q.Until)
	}
	if q.Before != nil {
		x.to = min(x.to, nanos(q.Before.Ended))
	}
	for _, p := range parts {
		if p.newest < x.from || ctx.Err() != nil {
			break
		}
		if err := x.scan(p); !errors.Is(err, fs.ErrNotExist) { // the file may just have expired
			failed = cmp.Or(failed, err)
		}
	}
	return x.found, cmp.Or(ctx.Err(), failed)
}

// A search collects the newest matches of a query.
type search struct {
	q        *Query
	visible  func(*Record) bool
	from, to int64 // the end times that can still be among them
	found    []Record
}

func (x *search) scan(p part) error {
	id, framework := hash(x.q.ID), hash(x.q.Framework)
	var candidates []entry
	for _, e := range slices.Backward(p.entries) {
		if (x.q.ID == "" || e.id == id) && (x.q.Framework == "" || e.framework == framework) &&
			e.ended >= x.from && e.ended <= x.to && x.q.wantsState(e.state) {
			candidates = append(candidates, e)
		}
	}
	if len(candidates) == 0 {
		return nil
	}
	file, err := os.Open(p.path)
	if err != nil {
		return err
	}
	defer file.Close()
	r := backwardReader{file: file}
	for _, e := range candidates {
		if e.ended < x.from {
			continue
		}
		body, err := r.read(e)
		if err != nil {
			return fmt.Errorf("%s: offset %d: %w", filepath.Base(p.path), e.offset, err)
		}
		var record Record
		d := newDecoder(body)
		if d.head(&record); body != nil && x.q.Matches(&record) && x.visible(&record) {
			d.rest(&record)
			x.add(&record)
		}
	}
	return nil
}

// add inserts a record in order. Records come nearly sorted, unless the clock was set back.
func (x *search) add(r *Record) {
	at, _ := slices.BinarySearchFunc(x.found, r, func(a Record, b *Record) int { return a.Compare(&b.Key) })
	x.found = slices.Insert(x.found, at, *r)
	if len(x.found) > x.q.Limit {
		x.found = x.found[:x.q.Limit+1]
		x.from = nanos(x.found[x.q.Limit].Ended)
	}
}

// A backwardReader reads frames from the end of a file towards its start, in growing pieces.
type backwardReader struct {
	file   *os.File
	start  int // of buffer
	buffer []byte
}

// read returns nil if the frame has been damaged since it was indexed.
func (r *backwardReader) read(e entry) ([]byte, error) {
	offset := int(e.offset)
	if end := offset + frameHead + int(e.length); offset < r.start || end > r.start+len(r.buffer) {
		r.start = max(0, offset-min(4*len(r.buffer), 64<<10))
		r.buffer = slices.Grow(r.buffer[:0], end-r.start)[:end-r.start]
		n, err := r.file.ReadAt(r.buffer, int64(r.start))
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		clear(r.buffer[n:])
	}
	return bodyAt(r.buffer[offset-r.start:]), nil
}
