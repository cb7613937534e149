package queue

import (
	"hash/crc32"
	"time"

	"github.com/meros-project/meros/internal/base/keptprefix"
	"github.com/meros-project/meros/offer/keyvalue"
)

const (
	// minKeptPrefix is the size from which an input is worth leaving out of a record's later writes.
	minKeptPrefix = 256
	// wholeRecordsFor is how long records are written whole after the store has refused a short write,
	// as it does until all masters are upgraded.
	wholeRecordsFor = 10 * time.Second
)

// changeFor returns the write of a record, and the size of the value that the store then has. A record
// is written at least for its submission, its launch and its end, but its input travels only once.
func (q *Queue) changeFor(j *record) (c keyvalue.Change, size int) {
	c.Key = jobPrefix + j.id
	if cold := j.data.cold; cold != nil && !q.needsWholeWrite(j) {
		j.mustHaveResult()
		head, tail := j.encodeFrame()
		j.storedHead = cold.head
		c.Value, c.If = tail, keyvalue.Condition(cold.prefix)
		return c, len(head) + j.data.len() + len(tail)
	}
	head, input, tail := j.encodeParts()
	stored := j.storedHead
	j.storedHead = 0
	if len(input) >= minKeptPrefix {
		j.storedHead = crc32.ChecksumIEEE(head)
	}
	size = len(head) + len(input) + len(tail)
	if q.storeKeepsPrefixes() && stored != 0 && stored == j.storedHead {
		c.Value, c.If = tail, keyvalue.Condition(keptprefix.Condition(head, input))
	} else {
		c.Value = joinParts(head, input, tail)
	}
	return c, size
}

func (q *Queue) storeKeepsPrefixes() bool {
	return !q.cfg.Foreign && !q.clock.Before(q.journal.wholeUntil)
}

// needsWholeWrite reports whether a job's next write has to wait for its cold input. It accepts nil.
func (q *Queue) needsWholeWrite(j *record) bool {
	return j != nil && !j.refused && !j.settled() && q.lacksInputToWrite(j)
}

func (q *Queue) lacksInputToWrite(j *record) bool {
	if j.data.cold == nil {
		return false
	}
	head, _ := j.encodeFrame()
	return !q.storeKeepsPrefixes() || crc32.ChecksumIEEE(head) != j.data.cold.head
}

// awaitInputs asks for the inputs that the next entries of the journal need.
func (q *Queue) awaitInputs(entries []entry) {
	q.journal.awaitsInput = true
	bytes := 0
	for _, e := range entries[:min(len(entries), commitChanges)] {
		if bytes < commitBytesSingle && q.needsWholeWrite(e.job) {
			bytes += e.job.data.len()
			q.need(e.job)
		}
	}
}
