package history

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/meros-project/meros/internal/core/message"
)

// What is kept of one slave at most.
const (
	maxStreamBytes  = 4 << 20
	maxSlaveOutput  = 256 << 20
	maxSlaveRecords = 2 << 20 // bytes, for about 10,000 records
	// packBytes is the size from which a file of output is stored. A file for each stream would cost
	// a flush or a request for each.
	packBytes = 4 << 20
)

// outputGrace is how long output that is in flight may still take after the time to stop. The records
// are stored after it, and a slow store must leave time for them.
const outputGrace = 15 * time.Second

// OutputChunk is the most bytes that a slave sends in answer to a query with an Output.
const OutputChunk = maxAnswerBytes

// An OutputPart asks a slave for the OutputChunk bytes of a rotated stream that precede its last Skip
// bytes. The answer's Records has them, More says that there are earlier ones or that the stream has
// a gap, and Error that there is no such stream.
type OutputPart struct {
	Path string `json:"path"`
	Skip int64  `json:"skip"`
}

// outputPaths returns where a task's stream may be: in its own sandbox, or else in its executor's.
func outputPaths(r *Record, stream string) []string {
	paths := []string{fmt.Sprintf("/frameworks/%s/tasks/%s/%s", r.Framework, r.ID, stream)}
	if r.Executor != "" {
		paths = append(paths, fmt.Sprintf("/frameworks/%s/executors/%s/%s", r.Framework, r.Executor, stream))
	}
	return paths
}

// call sends one query and waits for its answer.
func (l *Link) call(ctx context.Context, q *Query, before string) (*message.HistoryAnswer, error) {
	filter, _ := json.Marshal(q) // plain data
	answers := make(chan *message.HistoryAnswer, 1)
	id := l.ask(&message.HistoryQuery{Filter: filter, Before: before, Limit: MaxLimit}, func(m *message.HistoryAnswer) { answers <- m })
	defer func() { l.forget(id) }()
	select {
	case m := <-answers:
		return m, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(2 * roundTimeout):
		return nil, errors.New("the slave did not answer in time")
	}
}

// Keep copies a slave's newest records and, as far as room and the time until stopOutput allow, their
// output: that of failed tasks first, then the newest. After an error, a part may have been kept.
func (a *Archive) Keep(ctx context.Context, p Peer, stopOutput time.Time) error {
	var x archiveIndex
	var records []Record
	var failed error
	for from := (source{Peer: p, more: true}); from.more && failed == nil && len(x.Records) < maxSlaveRecords; {
		var cursor string
		if from.before != nil {
			cursor = from.before.Cursor()
		}
		var m *message.HistoryAnswer
		if m, failed = p.Link.call(ctx, &Query{}, cursor); failed != nil {
			break
		}
		for _, r := range from.take(m) {
			records, x.Records = append(records, r), appendRecord(x.Records, &r)
		}
		if from.failed != "" {
			failed = errors.New("the slave " + from.failed)
		}
	}
	if failed != nil && len(records) == 0 {
		return failed
	}
	dir := fmt.Sprintf("%s%011d-%s/", a.Prefix, time.Now().Unix(), p.Slave)
	outputs, err := a.keepOutput(ctx, p.Link, dir, records, stopOutput)
	if known := a.slave(p.Slave); known != nil && cmp.Or(failed, err) != nil {
		return cmp.Or(failed, err) // the earlier copy may have more
	}
	x.Outputs = outputs
	data, _ := json.Marshal(x) // plain data
	if err := a.put(ctx, dir+indexName, data); err != nil {
		return err
	}
	a.set(p.Slave, &archived{dir, records, outputs})
	return cmp.Or(failed, err)
}

// keepOutput returns the streams that it has stored, also with an error.
func (a *Archive) keepOutput(ctx context.Context, l *Link, dir string, records []Record, stop time.Time) (stored []keptOutput, err error) {
	ctx, cancel := context.WithDeadline(ctx, stop.Add(outputGrace))
	defer cancel()
	room := min(a.Room(ctx), a.Limit/4, maxSlaveOutput)
	var pending []keptOutput
	var pack []byte
	var packs int
	flush := func() error {
		if len(pack) > 0 {
			if err := a.put(ctx, dir+strconv.Itoa(packs), pack); err != nil {
				return err
			}
		}
		stored, pending, pack, packs = append(stored, pending...), nil, pack[:0], packs+1
		return nil
	}
	failures := slices.DeleteFunc(slices.Clone(records), func(r Record) bool { return !Failed(r.State) })
	seen := map[string]bool{}
	for _, r := range append(failures, records...) {
		for _, name := range append(outputPaths(&r, "stderr"), outputPaths(&r, "stdout")...) {
			if room <= 0 || time.Now().After(stop) {
				err = flush()
				return stored, err
			}
			if seen[name] {
				continue
			}
			seen[name] = true
			data, found, cut, err := l.tail(ctx, name, min(room, maxStreamBytes))
			if err != nil {
				err = errors.Join(err, flush())
				return stored, err
			}
			if found {
				pending = append(pending, keptOutput{name, packs, int64(len(pack)), int64(len(data)), cut})
				pack, room = append(pack, data...), room-int64(len(data))
			}
			if len(pack) >= packBytes {
				if err := flush(); err != nil {
					return stored, err
				}
			}
		}
	}
	err = flush()
	return stored, err
}

// tail returns the last bytes of a stream, up to a limit.
func (l *Link) tail(ctx context.Context, path string, limit int64) (data []byte, found, cut bool, err error) {
	for cut = true; cut && int64(len(data)) < limit; {
		m, err := l.call(ctx, &Query{Output: &OutputPart{path, int64(len(data))}}, "")
		if err != nil || m.Error != "" {
			return nil, false, false, err
		}
		data, cut = slices.Concat(m.Records, data), m.More
		if len(m.Records) == 0 {
			break
		}
	}
	extra := max(int64(len(data))-limit, 0)
	return data[extra:], true, cut || extra > 0, nil
}
