package queue

import (
	"cmp"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/envelope"
)

const (
	// minFailing is how many calls of a function must fail in a row before it is reported.
	minFailing = 5
	// minRetried is how often a step of a workflow must fail before it is reported.
	minRetried = 3
	// maxFailures bounds each list of Failures, and maxCleanupScan the clean-ups that it counts.
	maxFailures    = 12
	maxCleanupScan = 2000
)

// Failures is the effect that lists the functions with failed clean-ups, those whose calls all fail,
// those whose steps keep workflows waiting, and those whose calls have no room for an awaited signal,
// whenever a list changes. All follow from the records, so a new leader reports them too.
type Failures struct{ Cleanups, Failing, Retrying, FullRounds []FailedCalls }

func (Failures) effect() {}

// FailedCalls counts failed calls of one function. ID and Error are those of one of them.
type FailedCalls struct {
	Name, ID, Error string
	Count           int
	Since           time.Time
	// Workflow is the ID of that call's parent, if the call is a step that is being retried.
	Workflow string
}

// countStreak counts a settled job towards the failures in a row of its function. The failure of a
// child is left to its parent, and that of a periodic's run to the periodic.
func (q *Queue) countStreak(j *record) {
	if j.state == succeeded {
		q.streaks.Delete(j.name())
		return
	}
	isCall := j.template != nil && j.template.function && j.opts().parent == ""
	if j.state != failed || !isCall || q.schedules.periodicOf(j) != nil {
		return
	}
	s, known := q.streaks.Get(j.name())
	if !known {
		s = &FailedCalls{Name: j.name(), Since: timeOf(j.ended())}
		q.streaks.Set(s.Name, s)
	}
	s.Count++
	s.ID = j.id
}

// failingFunctions also shortens the streaks whose calls were retried or forgotten, or have expired.
func (q *Queue) failingFunctions() (list []FailedCalls) {
	for _, s := range q.streaks.Values() {
		jobs, _ := q.index.names.Get(s.Name)
		s.Count = min(s.Count, jobs.count(1<<failed))
		if s.Count == 0 {
			q.streaks.Delete(s.Name)
		}
		if s.Count < minFailing || len(list) == maxFailures {
			continue
		}
		if j := q.jobs[s.ID]; j != nil && j.state == failed {
			s.Error = j.shortError()
		}
		list = append(list, *s)
	}
	return list
}

func (x *index) failedCleanups() (list []FailedCalls) {
	visited := 0
	for j := range x.terms[termKey{cleanups: true}].in(1 << failed) {
		if i := slices.IndexFunc(list, func(f FailedCalls) bool { return f.Name == j.name() }); i >= 0 {
			list[i].Count++
		} else if len(list) < maxFailures {
			list = append(list, FailedCalls{Name: j.name(), ID: j.id, Error: j.shortError(), Count: 1, Since: timeOf(j.ended())})
		}
		visited++
		if visited == maxCleanupScan {
			break
		}
	}
	return list
}

// noteRetrying keeps track of the steps and clean-ups that a workflow waits for while they keep failing.
func (q *Queue) noteRetrying(j *record, stuck bool) {
	retried := stuck && !j.settled() && !j.isParked() && j.run.failures >= minRetried
	if retried && q.jobs.parentOf(j).isWorkflow() {
		q.stuck.retrying.Set(j.seq, j)
	} else if j.stuck {
		q.stuck.retrying.Delete(j.seq)
	}
}

func (s *stuckCalls) retryingSteps() (list []FailedCalls) {
	visited := 0
	s.retrying.Scan(func(_ uint64, j *record) bool {
		if i := slices.IndexFunc(list, func(f FailedCalls) bool { return f.Name == j.name() }); i >= 0 {
			list[i].Count++
		} else if past := j.run.past; len(list) < maxFailures && len(past) > 0 {
			text := envelope.Truncate(past[len(past)-1].message, MaxListedText)
			f := FailedCalls{Name: j.name(), ID: j.id, Error: text, Count: 1, Since: timeOf(j.submitted)}
			if j.isStep() {
				f.Workflow = j.options.parent
			}
			list = append(list, f)
		}
		visited++
		return visited < maxCleanupScan
	})
	return list
}

// listFullRounds also forgets the jobs whose waits have ended.
func (q *Queue) listFullRounds() (list []FailedCalls) {
	for _, j := range q.fullRounds.Values() {
		switch i := slices.IndexFunc(list, func(f FailedCalls) bool { return f.Name == j.name() }); {
		case !j.hasFullRound():
			q.fullRounds.Delete(j.seq)
		case i >= 0:
			list[i].Count++
		case len(list) < maxFailures:
			list = append(list, FailedCalls{Name: j.name(), ID: j.id, Count: 1})
		}
	}
	return list
}

// shortError returns the beginning of a failed job's error.
func (j *record) shortError() string {
	st := j.run.decisive().status()
	return envelope.Truncate(cmp.Or(st.Message, st.State.String()), MaxListedText)
}
