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
	head, input, tail := j.encodeParts()
	c.Key, size = jobPrefix+j.id, len(head)+len(input)+len(tail)
	stored := j.storedHead
	j.storedHead = 0
	if len(input) >= minKeptPrefix {
		j.storedHead = crc32.ChecksumIEEE(head)
	}
	storeKeepsPrefixes := !q.cfg.Foreign && !q.clock.Before(q.journal.wholeUntil)
	if storeKeepsPrefixes && stored != 0 && stored == j.storedHead {
		c.Value, c.If = tail, keyvalue.Condition(keptprefix.Condition(head, input))
	} else {
		c.Value = joinParts(head, input, tail)
	}
	return c, size
}
