package history

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

const (
	// ArchiveAge is how long a removed slave's records and output are kept.
	ArchiveAge = 7 * 24 * time.Hour
	// The indexes of all slaves are in the leader's memory, where they take a few times their size.
	maxIndexBytes    = 32 << 20
	maxArchiveSlaves = 5000
	indexName        = "index"
)

// An Archive has the records and the output of slaves that were removed. It serves one leadership,
// and is safe for concurrent use.
//
// Each slave has a directory PREFIX/UNIXTIME-ID in the store, with its output packed into the files
// 0, 1, ... and, written last, the file "index".
type Archive struct {
	Store  filestore.Store
	Prefix string // ends with a slash
	Limit  int64  // bytes in all; the oldest slaves go first
	// Room returns how many more bytes of output the store takes now.
	Room func(context.Context) int64

	tidying sync.Mutex
	mu      sync.Mutex
	slaves  map[offer.SlaveID]*archived
}

// An archiveIndex is the stored form of an archived slave, as JSON.
type archiveIndex struct {
	Records []byte       `json:"records"` // frames, newest first
	Outputs []keptOutput `json:"outputs"`
}

// A keptOutput locates the end of one stream of a sandbox.
type keptOutput struct {
	Path   string `json:"path"` // see outputPaths
	Pack   int    `json:"pack"`
	Offset int64  `json:"offset"`
	Size   int64  `json:"size"`
	Cut    bool   `json:"cut,omitempty"` // the beginning is missing
}

// An archived slave never changes.
type archived struct {
	dir     string
	records []Record
	outputs []keptOutput
}

// Tidy deletes the slaves that are beyond the limits, and reads the others' indexes if it has not yet.
func (a *Archive) Tidy(ctx context.Context, now time.Time) (failed error) {
	a.tidying.Lock()
	defer a.tidying.Unlock()
	dirs := map[string]map[string]int64{}
	err := a.Store.List(ctx, a.Prefix, func(key string, size int64) {
		dir, name := path.Split(key)
		if dirs[dir] == nil {
			dirs[dir] = map[string]int64{}
		}
		dirs[dir][name] = size
	})
	if err != nil {
		return err
	}
	var total, indexes int64
	seen := map[offer.SlaveID]bool{}
	for _, dir := range slices.Backward(slices.Sorted(maps.Keys(dirs))) {
		stamp, name, _ := strings.Cut(path.Base(dir), "-")
		seconds, err := strconv.ParseInt(stamp, 10, 64)
		age, id, size := now.Sub(time.Unix(seconds, 0)), offer.SlaveID(name), dirs[dir][indexName]
		if err != nil || size == 0 && age < time.Hour { // not ours, or being written
			continue
		}
		keep := size > 0 && !seen[id] && age < ArchiveAge
		if keep {
			seen[id], indexes = true, indexes+size
			for _, size := range dirs[dir] {
				total += size
			}
			keep = total <= a.Limit && indexes <= maxIndexBytes && len(seen) <= maxArchiveSlaves
		}
		known := a.slave(id)
		switch loaded := known != nil && known.dir == dir; {
		case !keep:
			if loaded {
				a.set(id, nil)
			}
			for name := range dirs[dir] {
				failed = cmp.Or(failed, a.Store.Delete(ctx, dir+name))
			}
			_ = a.Store.Delete(ctx, strings.TrimSuffix(dir, "/")) // the directory itself, if the store has such
		case !loaded:
			failed = cmp.Or(failed, a.load(ctx, id, dir))
		}
	}
	return failed
}

func (a *Archive) load(ctx context.Context, id offer.SlaveID, dir string) error {
	data, err := a.read(ctx, dir+indexName, 0, maxIndexBytes)
	var x archiveIndex
	if err = cmp.Or(err, json.Unmarshal(data, &x)); err != nil {
		return fmt.Errorf("read %s: %w", dir+indexName, err)
	}
	a.set(id, &archived{dir, decodeAll(x.Records), x.Outputs})
	return nil
}

func (a *Archive) read(ctx context.Context, key string, offset, size int64) ([]byte, error) {
	r, err := a.Store.Get(ctx, key, offset)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(io.LimitReader(r, size))
}

func (a *Archive) put(ctx context.Context, key string, data []byte) error {
	return a.Store.Put(ctx, key, int64(len(data)), bytes.NewReader(data))
}

func (a *Archive) set(id offer.SlaveID, s *archived) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.slaves == nil {
		a.slaves = map[offer.SlaveID]*archived{}
	}
	if a.slaves[id] = s; s == nil {
		delete(a.slaves, id)
	}
}

func (a *Archive) slave(id offer.SlaveID) *archived {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.slaves[id]
}

// Has reports whether a slave's records are here.
func (a *Archive) Has(id offer.SlaveID) bool { return a.slave(id) != nil }

// Find returns the newest records that match and that the caller of ctx may see, together with those
// of known that are of other tasks. The result is for [Ask].
func (a *Archive) Find(ctx context.Context, q *Query, known []Record) []Record {
	a.mu.Lock()
	slaves := slices.Collect(maps.Values(a.slaves))
	a.mu.Unlock()
	var hits []*Record
	for _, s := range slaves {
		for i, n := 0, 0; i < len(s.records) && n <= q.Limit; i++ {
			if r := &s.records[i]; q.Matches(r) && access.Can(ctx, access.ViewFramework, r.Object()) {
				hits, n = append(hits, r), n+1
			}
		}
	}
	slices.SortFunc(hits, func(a, b *Record) int { return a.Compare(&b.Key) })
	found := make([]Record, min(len(hits), q.Limit+1))
	for i := range found {
		found[i] = *hits[i]
	}
	return withKnown(found, known)
}

// ErrNotKept means that the archive does not have a task's output.
var ErrNotKept = errors.New("was not kept")

// Output returns the end of a stream, "stdout" or "stderr", of a task's last run on a slave, if the
// caller of ctx may read it. Cut says that the beginning is missing.
func (a *Archive) Output(ctx context.Context, task Key, stream string) (data []byte, cut bool, err error) {
	s := cmp.Or(a.slave(task.Slave), &archived{})
	i := slices.IndexFunc(s.records, func(r Record) bool { return r.Framework == task.Framework && r.ID == task.ID })
	if i < 0 || !access.Can(ctx, access.ViewFramework, s.records[i].Object()) {
		return nil, false, ErrNotKept
	}
	r := &s.records[i]
	if err := access.Check(ctx, access.ReadTask, r.Object()); err != nil {
		return nil, false, err
	}
	for n, name := range outputPaths(r, stream) {
		i := slices.IndexFunc(s.outputs, func(o keptOutput) bool { return o.Path == name })
		if i < 0 {
			continue
		}
		if n > 0 { // other tasks of the executor have printed there too
			o := r.Object()
			o.Task = offer.TaskID(r.Executor)
			if err := access.Check(ctx, access.ReadTask, o); err != nil {
				return nil, false, err
			}
		}
		o := s.outputs[i]
		if o.Size > 0 {
			data, err = a.read(ctx, s.dir+strconv.Itoa(o.Pack), o.Offset, min(o.Size, maxStreamBytes))
		}
		if errors.Is(err, fs.ErrNotExist) || err == nil && int64(len(data)) < o.Size {
			break
		}
		return data, o.Cut, err
	}
	return nil, false, ErrNotKept
}
