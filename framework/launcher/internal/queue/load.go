package queue

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/runclock"
	"github.com/meros-project/meros/offer/keyvalue"
)

// LoadOutline is the first step of a Queue. It continues where the store left off, and uses the Outline
// up, with the values of its templates unless the store is foreign. Epoch is the leading master's.
// After an error the Queue must not be used.
func (q *Queue) LoadOutline(now time.Time, o *Outline, epoch uint64, out []Effect) ([]Effect, error) {
	q.beginStep(now, out)
	q.sweepAt, q.requests.callersBackAt = now, now.Add(callerReturn)
	jobs, err := q.decodeEntries(o.entries, o.records)
	*o = Outline{}
	if err != nil {
		return out, err
	}
	q.ids.finishLoad()
	q.jobs = make(jobTable, len(jobs))
	var settled []*record
	for _, j := range jobs {
		if q.index.childrenOf(j.id) != nil || j.opts().parent == j.id {
			return out, damaged(jobPrefix+j.id, errors.New("it is not older than its children"))
		}
		if j.finished() {
			j.state, settled = j.run.finalState(), append(settled, j)
		}
		if j.run != nil {
			j.run.made = j.run.expanded
		}
		q.seq = j.seq
		q.insert(j)
		q.reweigh(j)
		if array := q.jobs.parentOf(j); array != nil && array.isArray() {
			j.data = array.data
			q.jobs.memberStored(j)
			array.run.noteFailure(j)
		}
	}
	slices.SortStableFunc(settled, func(a, b *record) int { return cmp.Compare(a.ended(), b.ended()) })
	for _, j := range settled {
		q.retain(j)
		if j.ended() > q.retention.expired { // older failures have outlived the successes between them
			q.countStreak(j)
		}
		if q.index.childrenOf(j.id) != nil { // they were inserted after it
			q.recount(j)
		}
	}
	open := slices.DeleteFunc(jobs, (*record).settled)
	for _, j := range open {
		q.register(j)
		q.recount(j)
		q.repeatCancellations(j)
	}
	for _, j := range open { // attempts that run take their places under the limits first
		if j.launched() {
			q.proceed(j)
		}
	}
	q.beginHold(epoch)
	q.resumeNumbers()
	// Arrays go last: they count their idle members, and add jobs that are started at once.
	for _, arrays := range [...]bool{false, true} {
		for _, j := range open {
			if j.isArray() == arrays && !j.finished() {
				q.start(j)
			}
		}
	}
	q.applyList()
	if !q.hold.active {
		q.effect(Ready{})
	}
	return q.endStep(), nil
}

func damaged(key string, err error) error {
	if errors.Is(err, errNewerFormat) {
		return fmt.Errorf("entry %.80q is of a later release, or is damaged (%w): upgrade this instance before you restore or delete anything", key, err)
	}
	return fmt.Errorf("entry %.80q is damaged (%w): restore the store from a backup, or delete the entry to give that task up", key, err)
}

// decodeEntries reads the store, and returns its jobs in the order of their submission.
func (q *Queue) decodeEntries(entries []keyvalue.Entry, found []storedRecord) ([]*record, error) {
	templates := map[uint64]*template{}
	for i, e := range entries {
		if err := q.decodeSetting(e, templates); err != nil {
			return nil, damaged(e.Key, err)
		}
		if !q.cfg.Foreign && strings.HasPrefix(e.Key, templatePrefix) {
			entries[i].Value = nil // it was copied, and templates can be most of a store
		}
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Key, jobPrefix) {
			s, err := q.decodeRecord(e)
			if err != nil {
				return nil, damaged(e.Key, err)
			}
			found = append(found, s)
		}
	}
	for _, s := range found {
		if err := s.complete(templates); err != nil {
			return nil, damaged(jobPrefix+s.job.id, err)
		}
		if t := s.job.template; t != nil {
			t.refs++ // for storedSize; insert counts again
		}
	}
	slices.SortFunc(found, func(a, b storedRecord) int { return cmp.Compare(a.seq, b.seq) })
	jobs := make([]*record, len(found))
	for i, f := range found {
		jobs[i] = f.job
	}
	if err := q.loadSignalBlocks(entries, jobs); err != nil {
		return nil, err
	}
	for _, j := range jobs {
		if j.finished() {
			j.bytes += j.storedSize(0)
		}
	}
	for _, j := range jobs {
		if j.template != nil {
			j.template.refs = 0
		}
	}
	return jobs, nil
}

// decodeSetting reads an entry that is no job. It skips jobs, and keys that it does not know.
func (q *Queue) decodeSetting(e keyvalue.Entry, templates map[uint64]*template) (err error) {
	switch key := e.Key; {
	case strings.HasPrefix(key, jobPrefix):
	case key == expiredKey:
		q.retention.expired, err = strconv.ParseInt(string(e.Value), 10, 64)
	case key == clockKey:
		q.running = runclock.Load(e.Value)
		q.running.Observe(q.clock)
	case key == sequenceKey:
		q.storedSeq, err = strconv.ParseUint(string(e.Value), 10, 62)
	case key == idsFenceKey:
		err = q.ids.loadFence(e.Value)
	case strings.HasPrefix(key, idsPrefix):
		err = q.ids.loadBlock(key[len(idsPrefix):], e.Value)
	case key == leadershipKey:
		err = json.Unmarshal(e.Value, &q.hold.stored)
	case strings.HasPrefix(key, pausePrefix):
		q.dispatch.paused.Set(key[len(pausePrefix):], new(heap))
	case strings.HasPrefix(key, servedPrefix):
		q.stalls.served.Set(strings.Clone(key[len(servedPrefix):]), true)
	case strings.HasPrefix(key, sharePrefix) && key != sharePrefix:
		err = q.loadShare(strings.Clone(key[len(sharePrefix):]), string(e.Value))
	case strings.HasPrefix(key, periodicPrefix):
		err = q.schedules.load(e.Value)
	case strings.HasPrefix(key, unlistedPrefix):
		err = q.schedules.loadUnlisted(strings.Clone(key[len(unlistedPrefix):]), e.Value)
	case strings.HasPrefix(key, ratePrefix):
		k := &limitKey{stored: true, due: q.now}
		k.limit.Key = key[len(ratePrefix):]
		err = decode(e.Value, k.code)
		q.limits.keys[k.limit.Key] = k
		q.limits.due.Set(k)
	case strings.HasPrefix(key, templatePrefix):
		t := &template{stored: true}
		t.number, err = strconv.ParseUint(key[len(templatePrefix):], 10, 63)
		err = cmp.Or(err, decode(e.Value, t.code))
		if err == nil && (t.size < 1 || t.size > len(t.text) || t.size > 1 && !t.group || t.group && t.function) {
			err = errMalformed
		}
		templates[t.number], q.templates.last = t, max(q.templates.last, t.number)
		q.addTemplate(t)
	}
	return err
}

func decode(value []byte, code func(*coder)) error {
	c, err := newReader(value)
	if err != nil {
		return err
	}
	code(c)
	return c.close()
}

// decodeRecord reads a record of any release.
func (q *Queue) decodeRecord(e keyvalue.Entry) (storedRecord, error) {
	if len(e.Value) == 0 || e.Value[0] != '{' {
		return decodeStored(e.Key, e.Value)
	}
	j, err := q.decodeLegacy(strings.Clone(e.Key[len(jobPrefix):]), e.Value)
	if err != nil {
		return storedRecord{}, err
	}
	j.bytes = int32(len(e.Key) + len(e.Value))
	return storedRecord{job: j, seq: j.seq, legacy: true}, nil
}

func decodeStored(key string, value []byte) (storedRecord, error) {
	j, template, err := decodeFields(value)
	j.id = strings.Clone(key[len(jobPrefix):]) // the key may be cut from a whole page
	j.bytes = int32(len(key) + len(value))
	if _, inputAt, length := splitHead(value); length >= minCold {
		j.storedHead = crc32.ChecksumIEEE(value[:inputAt])
	}
	return storedRecord{job: j, seq: j.seq, template: template}, err
}

// complete gives a record its template, and checks that the two fit.
func (s storedRecord) complete(templates map[uint64]*template) error {
	j := s.job
	if !s.legacy {
		j.template = templates[s.template]
		if j.template == nil {
			return fmt.Errorf("its template %d is missing", s.template)
		}
	}
	r := j.run
	switch a := j.opts().array; {
	case a != nil && (a.First < 0 || a.Last < a.First || a.Step < 0 || a.Len() < 1 || a.Len() > core.MaxArray):
		return errors.New("its array has no valid range")
	case r == nil:
	case a != nil && (r.expanded < 0 || r.expanded > a.Len() || len(r.at) > 0):
		return errors.New("it does not fit its array")
	case r.ended != 0 && len(r.ends) == 0:
		return errors.New("an ended task has no result")
	case j.template == nil:
	case len(r.at) != 0 && len(r.at) != j.template.size, len(r.ends) != 0 && len(r.ends) != j.template.size, r.group != j.template.group:
		return fmt.Errorf("it does not fit its %d tasks", j.template.size)
	}
	return nil
}
