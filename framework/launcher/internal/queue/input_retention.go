package queue

import "github.com/meros-project/meros/offer/keyvalue"

const (
	// maxKeptInput is the largest input that is kept after a success, and maxSparedInput the largest
	// that is kept beyond the record's retention.
	maxKeptInput   = 4 << 10
	maxSparedInput = 64
	// rewriteBytes bounds the spared records that one commit writes again.
	rewriteBytes = 256 << 10
)

// dropInput replaces the input of a job that has succeeded by its hash, if it is larger than keep.
// An array's is also that of its members, and a parent compares its children's.
// A cold input stays unless its hash is known.
func (j *record) dropInput(keep int) (saved int) {
	cold := j.data.cold
	switch {
	case j.data.len() <= keep || j.isArray() || j.opts().parent != "":
		return 0
	case cold == nil:
		j.history().hash = contentHash(j.template.text, j.options, j.data.bytes())
	case cold.hash == nil:
		return 0
	default:
		j.history().hash = cold.hash
	}
	saved = j.data.len() - len(j.run.hash)
	j.data = payload{}
	return saved
}

// spare keeps a record beyond its retention, for the sake of its unread result alone. An input that is
// a small part of the record is not worth another write.
func (q *Queue) spare(j *record) {
	if j.state == succeeded && j.template != nil && j.template.stored && !j.hasColdResult() {
		if saved := j.dropInput(max(maxSparedInput, int(j.bytes)/4)); saved > 0 {
			j.bytes -= int32(saved)
			j.keepHot = true // its result is written again
			q.reweigh(j)
			q.journal.deletions = append(q.journal.deletions, deletion{key: jobPrefix + j.id, inputOf: j})
		}
	}
	spared := &q.retention.spared
	spared.link(j, spared.tail, nil)
}

// dueDeletions returns how many deletions the next commit takes.
func (w *journal) dueDeletions() (n int) {
	for bytes := 0; n < min(len(w.deletions), commitChanges) && bytes < rewriteBytes; n++ {
		if j := w.deletions[n].inputOf; j != nil {
			bytes += int(j.bytes)
		}
	}
	return n
}

// deleteInput writes a spared record again, unless all of it is being deleted by now.
func (b *batch) deleteInput(d deletion) {
	if !d.inputOf.deleting {
		b.changes = append(b.changes, keyvalue.Change{Key: d.key, Value: d.inputOf.encode()})
	}
}
