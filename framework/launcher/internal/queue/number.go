package queue

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// A job's number is its record's seq. A new leader continues behind the highest that is stored, or
// behind sequenceKey, which covers the records that were deleted.

const (
	// sequenceKey holds a number, in decimal, that no deleted job exceeds unless a stored one does too.
	sequenceKey = Prefix + "sequence"
	// A restore skips restoreSkip numbers. The same snapshot may be restored twice, so it also catches up
	// with a clock that counts a hundred numbers a second since 2026. If it is ahead of that clock, the
	// time lengthens the skip.
	restoreSkip      = 10_000_000
	numberClockStart = 1_767_225_600e9
	numberClockTick  = 10e6
)

// keepNumbers adds sequenceKey to a commit that deletes the newest stored job. Other deletions write
// nothing, so that they work in any full store.
func (q *Queue) keepNumbers(b *batch, deletions []deletion) {
	if len(deletions) == 0 {
		return
	}
	var newest *record
	q.index.all.scan(&selector{states: allStates}, 0, false, func(j *record) bool {
		newest = j
		return j.provisional
	})
	if slices.ContainsFunc(deletions, func(d deletion) bool { return d.job != nil && d.job == newest && d.job.seq > q.storedSeq }) {
		b.seq = q.seq
		b.changes = append(b.changes, keyvalue.Change{Key: sequenceKey, Value: strconv.AppendUint(nil, b.seq, 10)})
	}
}

// resumeNumbers follows the loading of the records and of the leadership.
func (q *Queue) resumeNumbers() {
	q.seq = max(q.seq, q.storedSeq)
	// An empty store may be from a snapshot that is older than the first job.
	if q.hold.restored || q.seq == 0 && recovery.RolledBack(1, q.hold.epoch) {
		clock := uint64(max(q.now-numberClockStart, 0) / numberClockTick)
		q.seq = max(q.seq+restoreSkip+clock%restoreSkip, clock)
		q.journal.writeSetting(sequenceKey, strconv.AppendUint(nil, q.seq, 10))
	}
}

// number is zero until the job is stored, since another could get the same after a failover.
func (j *record) number() uint64 {
	if j.provisional {
		return 0
	}
	return j.seq
}

// numbered returns the job that has a number, or nil.
func (x *index) numbered(number uint64) *record {
	blocks := x.all.blocks
	if i := sort.Search(len(blocks), func(i int) bool { return blocks[i].first > number }); i > 0 {
		for _, j := range blocks[i-1].jobs {
			if j.number() == number {
				return j
			}
		}
	}
	return nil
}

// numberedTerm returns a term of the jobs with these sorted numbers, only to be scanned.
func (x *index) numberedTerm(numbers []uint64) *term {
	t := new(term)
	for _, number := range numbers {
		if j := x.numbered(number); j != nil {
			t.add(j)
		}
	}
	return t
}

// identified returns a copy of a task's command with the variables of package jobvars that it asks for.
func (q *Queue) identified(j *record, c *offer.Command) *offer.Command {
	if c == nil || !slices.Contains(c.Environment, offer.Variable{Name: jobvars.Number}) {
		return c
	}
	c = new(*c)
	c.Environment = slices.Clone(c.Environment)
	for i, v := range c.Environment {
		switch array := q.jobs.parentOf(j); {
		case v.Name == jobvars.Number:
			c.Environment[i].Value = strconv.FormatUint(j.seq, 10)
		case v.Name == jobvars.ArrayNumber && array != nil:
			c.Environment[i].Value = strconv.FormatUint(array.seq, 10)
		case v.Name == jobvars.Key:
			c.Environment[i] = offer.Variable{Name: jobvars.Token, Value: j.ownToken(v.Value)}
		}
	}
	return c
}

// identify fills in the variables of each task of a spec that record.spec has returned.
func (q *Queue) identify(j *record, s Spec) {
	for i := range s.size() {
		t := &s.member(i).Task
		t.Command = q.identified(j, t.Command)
	}
}

// ownToken derives a job's credential, so that the members of an array do not share one.
func (j *record) ownToken(key string) string {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(j.id))
	return strconv.FormatUint(j.seq, 10) + "." + hex.EncodeToString(mac.Sum(nil)[:16])
}

// holderOf answers with the job that a token belongs to, or with none.
func (q *Queue) holderOf(token string) *Details {
	text, _, _ := strings.Cut(token, ".")
	number, _ := strconv.ParseUint(text, 10, 64)
	j := q.index.numbered(number)
	if j == nil || !j.launched() || j.finished() {
		return &Details{}
	}
	s, err := j.template.shared()
	if err != nil || s.member(0).Task.Command == nil {
		return &Details{}
	}
	for _, v := range s.member(0).Task.Command.Environment {
		if v.Name == jobvars.Key && len(v.Value) >= jobvars.MinKey && hmac.Equal([]byte(token), []byte(j.ownToken(v.Value))) {
			return &Details{Jobs: []job.Job{q.summary(j)}}
		}
	}
	return &Details{}
}
