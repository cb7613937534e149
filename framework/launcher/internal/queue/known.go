package queue

import (
	"slices"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
)

// A workflow's attempt answers a wait by itself if the signal has come, or the child has ended. It
// reports those answers with whatever it makes of them, and one write stores them all.

// mayTakeAnswers reports whether a job's next attempt gets an envelope.Known. A workflow that has
// never waited is spared its size.
func (j *record) mayTakeAnswers() bool {
	f := j.flow()
	if !j.isWorkflow() || f == nil || len(f.Answers)+len(f.Signals) == 0 {
		return false
	}
	// A step that restarts has not ended, and a wait that was interrupted keeps its first timeout.
	s := j.extras().FailedSteps
	interrupted := s != nil && (len(s.Restart) > 0 || s.Wait != "")
	return !interrupted && !j.isReplay() && !j.isParked()
}

// knownFor returns Attempt.Known. It changes nothing.
func (q *Queue) knownFor(j *record) *envelope.Known {
	if !j.mayTakeAnswers() {
		return nil
	}
	children := q.index.childrenIn(j, allStates)
	horizon := q.horizonOf(children)
	_, unread := j.flow().splitSignals()
	if late := slices.IndexFunc(unread, func(s signal) bool { return s.At >= horizon }); late >= 0 {
		unread = unread[:late]
	}
	hasEnded := func(child *record) bool { return child.settled() && child.ended() < horizon }

	var times []int64
	for _, s := range unread {
		times = append(times, s.At)
	}
	for _, child := range children {
		if hasEnded(child) {
			times = append(times, child.ended())
		}
	}
	if len(times) == 0 {
		return nil
	}
	slices.Sort(times)
	placeOf := func(at int64) int {
		earlier, _ := slices.BinarySearch(times, at)
		return earlier + 1
	}

	known := &envelope.Known{Ended: make([]int, len(children))}
	for i, child := range children {
		if hasEnded(child) {
			known.Ended[i] = placeOf(child.ended())
		}
	}
	for _, s := range unread {
		known.Signals = append(known.Signals, envelope.Unread{Signal: s.given(), Name: s.Name, Place: placeOf(s.At)})
	}
	return known
}

// horizonOf returns the time before which no further child of these can turn out to have ended, and no
// further signal to have come.
func (q *Queue) horizonOf(children []*record) int64 {
	horizon := q.now
	for _, child := range children {
		if child.finished() && !child.settled() {
			horizon = min(horizon, child.ended())
		}
	}
	return horizon
}

// storeTaken enters the answers that an attempt has taken, and reports whether any is new. It returns
// the report to act on, which lacks all that depends on the answers unless they fit. It accepts nil.
func (q *Queue) storeTaken(j *record, o *core.Outcome, report *envelope.Report) (_ *envelope.Report, stored bool) {
	tookNone := report == nil || report.Taken == nil
	if tookNone || !j.isWorkflow() || j.flow() == nil || j.mayBeAhead(o) {
		return report, false
	}
	t, f := report.Taken, j.flow()
	fresh, fit := q.jobs.freshAnswers(j, t)
	if !fit {
		return report, false
	}
	if len(fresh) == 0 {
		return report.Open(), false
	}

	j.noteAuthor(q.index.historySize(j), t.Program, o.Build)
	j.noteUniqueIDs(t.UniqueIDs)
	q.markHandledSteps(j, j.run.past, t.Failures)
	if last := f.lastTimeout(); last != nil {
		last.Handled = true
	}
	f.Answers = append(f.Answers, fresh...)
	q.countVersion(j)
	q.recount(j)
	q.write(j) // the store must not get a step sooner
	return report.Open(), true
}

// freshAnswers returns the taken answers that a job lacks, and whether they continue its history.
// Every report of an attempt repeats them. They come from the function's process, so none is trusted.
func (t jobTable) freshAnswers(j *record, taken *envelope.Taken) (fresh []answer, fit bool) {
	f := j.flow()
	if taken.After > len(f.Answers) || taken.After+len(taken.Answers) > envelope.MaxWaits {
		return nil, false
	}
	ids, read := map[string]bool{}, map[int]bool{}
	for _, a := range f.Answers {
		ids[a.ID], read[a.Received] = true, true
	}

	stored := f.Answers[taken.After:]
	for i, reported := range taken.Answers {
		a, valid := t.answerOf(j, reported)
		switch {
		case i < len(stored) && a == stored[i]:
		case i < len(stored), !valid, ids[a.ID], a.Received > 0 && read[a.Received]:
			return nil, false
		default:
			ids[a.ID], read[a.Received] = true, true
			fresh = append(fresh, a)
		}
	}
	return fresh, true
}

// answerOf returns a taken answer as it is stored, and whether the job has its child or its signal.
func (t jobTable) answerOf(j *record, taken envelope.TakenAnswer) (a answer, valid bool) {
	a = answer{ID: taken.ID, Child: taken.Child, Signal: taken.Signal, Race: taken.Race}
	if wait := (envelope.Wait{ID: a.ID, Signal: a.Signal}); wait.Validate() != nil {
		return a, false
	}
	if a.Child != "" {
		return a, taken.Received == "" && t.childByKey(j, a.Child) != nil
	}
	isReceived := func(s signal) bool { return s.ID == taken.Received && s.Name == a.Signal }
	a.Received = slices.IndexFunc(j.signals(), isReceived) + 1
	return a, a.Received > 0
}
