package queue

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
)

// A job with clean-ups stays open when it fails or is cancelled. It counts as cancelled meanwhile, so
// that each end of a child, and each new leader, leads to finish again. Its children's records say
// how far it has come.

// A cleanup is a child that is made if its parent does not succeed.
type cleanup struct {
	ID   string
	Task string // as JSON, and not in base64, so that the file store finds its references
	// Workflow is that of its envelope.Child.
	Workflow bool
}

// CleanupFailed is the effect that reports the clean-ups of a job that have not succeeded.
type CleanupFailed struct {
	Job string
	IDs []string
}

func (CleanupFailed) effect() {}

func (j *record) cleanups() []cleanup {
	if f := j.flow(); f != nil {
		return f.Cleanups
	}
	return nil
}

func (j *record) cleanupIDs() (ids []string) {
	for _, c := range j.cleanups() {
		ids = append(ids, c.ID)
	}
	return ids
}

func (j *record) cleanupBytes() (n int) {
	for _, c := range j.cleanups() {
		n += len(c.Task)
	}
	return n
}

// isCleanup reports whether a job is spared when its parent is cancelled.
func (j *record) isCleanup() bool {
	return j.opts().depth > 0 && strings.HasSuffix(j.id, envelope.CleanupSuffix)
}

// withinCleanup reports whether a job or an ancestor is a clean-up.
func (t jobTable) withinCleanup(j *record) bool { return t.firstAbove(j, (*record).isCleanup) != nil }

// precedesCleanup reports whether the end of a job may start a clean-up or a final call, of its own or
// of an ancestor. Such a job is not released from a silent slave: the clean-up could run before the step
// that it undoes (F9).
func (t jobTable) precedesCleanup(j *record) bool {
	return t.firstAbove(j, (*record).hasLastCalls) != nil
}

// hasLastCalls reports whether clean-ups or final calls follow a job's end. A settled job keeps its
// final calls only for a retry.
func (j *record) hasLastCalls() bool {
	return len(j.cleanups()) > 0 || len(j.finals()) > 0 && !j.settled()
}

// cancelOrphans cancels the descendants that have outlived a job's children, and reports whether any
// of them is still open.
func (q *Queue) cancelOrphans(j *record) (open bool) {
	for _, child := range q.index.childrenIn(j, allStates) {
		if child.settled() {
			open = q.cancelOrphans(child) || open
			continue
		}
		open = true
		if !child.ending() && !child.isCleanup() {
			q.cancel(child, nil)
		}
	}
	return open
}

// orphanSettled lets the clean-ups or final calls of an ancestor go on after the end of a job whose parent
// has ended.
func (q *Queue) orphanSettled(j *record) {
	parent := q.jobs.parentOf(j)
	ancestor := q.jobs.firstAbove(parent, func(up *record) bool { return !up.settled() })
	if ancestor == nil || ancestor == parent || ancestor.finished() {
		return
	}
	if ancestor.unwinding() || ancestor.finalizing() {
		q.finishCancelled(ancestor)
	}
}

// awaitsKilledSteps reports whether only the end of its steps keeps a job from its clean-ups or
// final calls.
func (x *index) awaitsKilledSteps(j *record) bool {
	return j.hasLastCalls() && j.ending() && !slices.ContainsFunc(x.childrenIn(j, openStates), (*record).isCleanup)
}

// unwinding reports whether a job's clean-ups have begun.
func (j *record) unwinding() bool { return j.flow() != nil && j.flow().Unwinding }

// newCleanup validates a reported clean-up or final call.
func (q *Queue) newCleanup(j *record, c envelope.Child) (cleanup, error) {
	if err := cmp.Or(envelope.ValidateName("its ID", c.Key), j.checkParent()); err != nil {
		return cleanup{}, err
	}
	var t core.Task
	if err := json.Unmarshal(c.Task, &t); err != nil {
		return cleanup{}, err
	}
	t.Deadline = cmp.Or(t.Deadline, envelope.CleanupDeadline)
	t.Start = time.Time{} // the deadline would count from then
	text, err := q.templates.encoder.Append(nil, &t)
	if err != nil {
		return cleanup{}, err
	}
	made := cleanup{ID: c.Key, Task: string(text), Workflow: c.Workflow}
	_, err = q.cleanupItem(j, made)
	return made, err
}

// addCleanup keeps the clean-up of a report, unless the job has it already.
func (q *Queue) addCleanup(j *record, c envelope.Child) error {
	if slices.Contains(j.cleanupIDs(), c.Key) {
		return nil
	}
	added, err := q.newCleanup(j, c)
	if err != nil {
		return err
	}
	count, size := len(j.cleanups())+1, j.cleanupBytes()+len(added.Task)
	if count > envelope.MaxCleanups || size > envelope.MaxCleanupBytes {
		return fmt.Errorf("the job would have %d clean-ups of %d bytes (allowed: at most %d, of %d bytes together)",
			count, size, envelope.MaxCleanups, envelope.MaxCleanupBytes)
	}
	if q.journal.full {
		return errNoRoom
	}
	f := j.editFlow()
	f.Cleanups = append(f.Cleanups, added)
	q.surcharge(j, len(added.Task))
	q.hintAtWorkflow(j)
	return nil
}

func (q *Queue) cleanupItem(j *record, c cleanup) (item, error) {
	return q.childItem(j, envelope.Child{Key: envelope.CleanupKey(c.ID), Task: []byte(c.Task), Workflow: c.Workflow})
}

// unwind takes the next step of a job whose own end is known, and reports whether it stays open.
func (q *Queue) unwind(j *record) bool {
	r, f := j.run, j.flow()
	if len(j.cleanups()) == 0 || j.finalizing() {
		return false
	}
	if r.decisive().succeeded() {
		q.dropCleanups(j)
		return false
	}
	if !f.Unwinding {
		f.Unwinding = true
		f.Failed = !r.cancelled
		r.cancelled = true
		r.at = nil
		q.write(j)
		q.endFlow(j)
	}
	if q.index.openChildren(j) > 0 || q.cancelOrphans(j) || q.startNextCleanup(j) {
		q.advance(j)
		return true
	}
	r.cancelled = !f.Failed
	return false
}

// startNextCleanup reports whether there was one. It needs no room in the queue: the job's own
// attempts are over, and it has one at a time.
func (q *Queue) startNextCleanup(j *record) bool {
	for _, c := range slices.Backward(j.cleanups()) {
		if id := j.childID(envelope.CleanupKey(c.ID)); q.jobs[id] != nil || q.members[id] != nil {
			continue
		}
		if it, err := q.cleanupItem(j, c); err == nil { // or else the configuration has changed
			q.addChild(j, &it, c.Workflow, false)
			return true
		}
	}
	return false
}

// reportCleanups adds those that have not succeeded to the job's error.
func (q *Queue) reportCleanups(j *record) {
	undone := func(id string) bool {
		child := q.jobs.childByKey(j, envelope.CleanupKey(id))
		return child != nil && child.state == succeeded
	}
	failed := slices.DeleteFunc(j.cleanupIDs(), undone)
	q.dropCleanups(j)
	if len(failed) == 0 {
		return
	}
	q.effect(CleanupFailed{j.id, failed})
	e, note := j.run.decisive(), fmt.Sprintf("; clean-ups that did not succeed: %.500s", strings.Join(failed, ", "))
	e.Message += note
	if report := envelope.ParseReport(e.Data); report != nil {
		report.Text += note
		e.Data = report.Encode()
	}
}

func (q *Queue) dropCleanups(j *record) {
	if n := j.cleanupBytes(); n > 0 {
		q.surcharge(j, -n)
		j.flow().Cleanups = nil
	}
}
