package queue

const (
	// maxKeptInput is the largest input that is kept after a success, and maxSparedInput the largest
	// that is kept beyond the record's retention.
	maxKeptInput   = 4 << 10
	maxSparedInput = 64
	// rewriteBytes bounds the settled records that one commit writes again.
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
		j.history().hash = j.hashWith(j.data.bytes())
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
			q.rewrite(j)
		}
	}
	spared := &q.retention.spared
	spared.link(j, spared.tail, nil)
}

// rewrite has a settled record that has lost a part written again, in order with the deletions.
func (q *Queue) rewrite(j *record) {
	q.journal.deletions = append(q.journal.deletions, deletion{partOf: j})
}

// dueDeletions returns how many deletions the next commit takes.
func (w *journal) dueDeletions() (n int) {
	for bytes := 0; n < min(len(w.deletions), commitChanges); n++ {
		if j := w.deletions[n].partOf; j != nil && bytes >= rewriteBytes {
			break
		} else if j != nil {
			bytes += int(j.bytes)
		}
	}
	return n
}

// takeRewrite adds a record to a commit, unless it was retried or is being deleted by now.
func (q *Queue) takeRewrite(b *batch, j *record) {
	if j.deleting || !j.settled() || j.commit == q.journal.commits || j.hasColdResult() {
		return
	}
	if q.lacksInputToWrite(j) {
		if j.state != cancelled || !j.run.shed { // the next leader trims it again
			return
		}
		// Its mark cannot wait, and it never runs again. A repeated submission then gets ErrIDReused.
		j.data = payload{}
		j.run.hash = []byte("unknown")
	}
	j.commit = q.journal.commits
	change, _ := q.changeFor(j)
	b.changes = append(b.changes, change)
}
