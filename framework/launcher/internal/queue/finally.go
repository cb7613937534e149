package queue

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/base/envelope"
)

// A job with final calls stays open after its end and its clean-ups, in the same way as for those. The
// calls are children that count as clean-ups, but they undo nothing, so the job can be retried.

// A final is a child that is made whenever its parent ends.
type final struct {
	Call cleanup
	// Round is the one that has stored it. A later round may replace it.
	Round int
}

// finals accepts a job without a flow.
func (j *record) finals() []final {
	if f := j.flow(); f != nil {
		return f.Finals
	}
	return nil
}

// finalIDs returns Attempt.Finals.
func (j *record) finalIDs() (ids []string) {
	for _, c := range j.finals() {
		if c.Round == j.round().Number {
			ids = append(ids, c.Call.ID)
		}
	}
	return ids
}

func (j *record) finalBytes() (n int) {
	for _, c := range j.finals() {
		n += len(c.Call.Task)
	}
	return n
}

// finalizing reports whether a job has ended but for its final calls.
func (j *record) finalizing() bool { return j.flow() != nil && j.flow().Finalizing }

func (j *record) isFinal() bool { return j.isCleanup() && envelope.IsFinalKey(j.key()) }

// addFinal validates and keeps the final call of a report, unless the job's round has it already.
func (q *Queue) addFinal(j *record, c envelope.Child) error {
	if slices.Contains(j.finalIDs(), c.Key) {
		return nil
	}
	call, err := q.newCleanup(j, c)
	if err != nil {
		return err
	}

	finals, growth := slices.Clone(j.finals()), len(call.Task)
	added := final{Call: call, Round: j.round().Number}
	if i := slices.IndexFunc(finals, func(old final) bool { return old.Call.ID == c.Key }); i >= 0 {
		growth -= len(finals[i].Call.Task)
		finals[i] = added
	} else {
		finals = append(finals, added)
	}
	if size := j.finalBytes() + growth; len(finals) > envelope.MaxCleanups || size > envelope.MaxCleanupBytes {
		return fmt.Errorf("the job would have %d final calls of %d bytes (allowed in all rounds: at most %d, of %d bytes together)",
			len(finals), size, envelope.MaxCleanups, envelope.MaxCleanupBytes)
	}
	if q.journal.full {
		return errNoRoom
	}

	j.editFlow().Finals = finals
	q.surcharge(j, growth)
	return nil
}

// finalize takes the next step of a job whose clean-ups are over, and reports whether it stays open.
func (q *Queue) finalize(j *record) bool {
	if len(j.finals()) == 0 {
		return false
	}
	r, f := j.run, j.flow()
	if !f.Finalizing {
		f.Finalizing = true
		f.WasCancelled = r.cancelled
		f.Ends++
		r.at = nil
		r.cancelled = true
		q.write(j)
		q.endFlow(j)
	}

	if q.index.openChildren(j) > 0 || q.cancelOrphans(j) || q.startNextFinal(j) {
		q.advance(j)
		return true
	}
	r.cancelled = f.WasCancelled
	f.Finalizing = false
	q.reportFinals(j)
	return false
}

// finalKey returns the key of a final call's child for the job's latest end.
func (j *record) finalKey(c final) string { return envelope.FinalKey(c.Call.ID, j.flow().Ends) }

// startNextFinal is like startNextCleanup.
func (q *Queue) startNextFinal(j *record) bool {
	for _, c := range slices.Backward(j.finals()) {
		key := j.finalKey(c)
		if id := j.childID(key); q.jobs[id] != nil || q.members[id] != nil {
			continue
		}
		it, err := q.childItem(j, envelope.Child{Key: key, Task: []byte(c.Call.Task), Workflow: c.Call.Workflow})
		if err == nil { // or else the configuration has changed
			it.failure = j.failureForFinals()
			q.addChild(j, &it, c.Call.Workflow, false)
			return true
		}
	}
	return false
}

// failureForFinals returns the outcome that a finalizing job is going to have, or nil after a success. Each
// final call keeps it, because a retry of the job would take it away.
func (j *record) failureForFinals() *envelope.Outcome {
	if j.run.decisive().succeeded() {
		return nil
	}
	ended := &record{template: j.template, options: j.options, run: new(*j.run)}
	ended.run.ends = slices.Clone(j.run.ends)
	ended.run.cancelled = j.flow().WasCancelled
	ended.failIfExpired()
	ended.killIfCancelled()

	st := ended.run.decisive().status()
	o := &envelope.Outcome{State: int(st.State), Reason: int(st.Reason), Message: st.Message}
	if r := envelope.ParseReport(st.Data); r != nil {
		o.Data = envelope.Report{Kind: r.Kind, Text: r.Text, Stack: r.Stack}.Encode()
	}
	return o
}

// succeededFor returns the job whose result a final call reads, or nil.
func (t jobTable) succeededFor(j *record) *record {
	if j.isFinal() && j.extras().Failure == nil {
		return t.parentOf(j)
	}
	return nil
}

// endingFor returns Attempt.Ending.
func (t jobTable) endingFor(j *record) *envelope.Outcome {
	if !j.isFinal() {
		return nil
	}
	var o envelope.Outcome
	parent := t.parentOf(j)
	switch failure := j.extras().Failure; {
	case failure != nil:
		o = *failure
	case parent.settled(): // an operator has retried the final call
		o = parent.outcome("")
	default:
		o.Data = parent.run.decisive().Data
	}
	o.Key, o.Function = parent.id, parent.name()
	return &o
}

// reportFinals follows the last final call. A job that can be retried keeps them for its next end.
func (q *Queue) reportFinals(j *record) {
	var failed []string
	for _, c := range j.finals() {
		if child := q.jobs.childByKey(j, j.finalKey(c)); child == nil || child.state != succeeded {
			failed = append(failed, c.Call.ID)
		}
	}
	if len(failed) > 0 {
		q.effect(CleanupFailed{j.id, failed})
	}

	if j.run.decisive().succeeded() || j.unwinding() {
		q.surcharge(j, -j.finalBytes())
		j.flow().Finals = nil
	}
}
