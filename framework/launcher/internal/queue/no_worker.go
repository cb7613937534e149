package queue

import (
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

const (
	// servedPrefix is followed by the name of a function that a slave has run.
	servedPrefix = Prefix + "served/"
	maxServed    = 4096

	noWorkerText = "waits for a slave whose program has its function"
)

// wasServed reports whether a status shows that its slave has the call's function.
func wasServed(st *offer.Status, report *envelope.Report) bool {
	if report != nil {
		return report.Kind != envelope.Unknown
	}
	return st.State == offer.Running || st.State == offer.Finished
}

// noteServed remembers a function, and lets the calls go on that have waited for a worker.
func (ss *stalls) noteServed(name string) {
	ss.storeServed(name)
	s, missed := ss.noWorker.Get(name)
	if !missed {
		return
	}
	ss.drop(ss.noWorker, s)
	var inOrder heap
	for s.held.len() > 0 {
		inOrder.pushByPriority(s.held.pop())
	}
	for inOrder.len() > 0 {
		ss.advance(inOrder.pop())
	}
}

func (ss *stalls) storeServed(name string) {
	served := ss.served
	if _, known := served.Get(name); known || ss.journal.full || len(name) > offer.MaxID {
		return
	}
	if served.Len() >= maxServed {
		old := ss.leastNeededServed()
		served.Delete(old)
		ss.journal.writeSetting(servedPrefix+old, nil)
	}
	served.Set(name, true)
	ss.journal.writeSetting(servedPrefix+name, []byte("{}"))
}

// leastNeededServed returns a function without jobs, or else any.
func (ss *stalls) leastNeededServed() (found string) {
	ss.served.Scan(func(name string, _ bool) bool {
		_, hasJobs := ss.index.names.Get(name)
		found = name
		return hasJobs
	})
	return found
}

// awaitsWorker reports whether a call waits, instead of failing, after a slave of this build has
// lacked its function. It stores the evidence that the function existed, since records expire.
func (q *Queue) awaitsWorker(j *record, build string) bool {
	if q.cfg.FailUnknownFunctions {
		return false
	}
	_, served := q.stalls.served.Get(j.name())
	named, _ := q.index.names.Get(j.name())
	hasSucceeded := named.counts[succeeded] > 0 // perhaps under an earlier release, which stored no names
	if served || hasSucceeded || q.index.hasProgressed(j) {
		q.stalls.storeServed(j.name())
		return true
	}
	parent := q.jobs.callerOf(j)
	if parent == nil || parent.isArray() {
		return false
	}
	return !parent.hasOneAuthor() || parent.extras().Build != build
}

// missWorker follows the end of an attempt. The caller advances the job.
func (q *Queue) missWorker(j *record, slave offer.SlaveID) {
	q.stalls.unpark(j)
	q.noteStalled(j, noWorkerText)
	s := q.stalls.ensure(q.stalls.noWorker, j.name(), j.name())
	s.avoid(slave)
	j.run.missed = s
	if s.probe != j {
		return
	}
	// A probe prefers other slaves, so it is not just one slave that lacks the function.
	s.probe = nil
	if _, served := q.stalls.served.Get(s.name); served && !s.closed[j.template.shape] {
		if s.closed == nil {
			s.closed = map[uint64]bool{}
		}
		s.closed[j.template.shape] = true
		q.recall(s.name)
	}
}

// missingWorker returns the stall of a job's function, or nil if that has a worker.
func (ss *stalls) missingWorker(j *record) *stall {
	if ss.noWorker.Len() == 0 || j.template == nil || !j.template.function {
		return nil
	}
	s, _ := ss.noWorker.Get(j.name())
	return s
}

// lacksWorker is false for a probe, also for an earlier one that still waits for its key or window.
func (ss *stalls) lacksWorker(j *record) bool {
	s := ss.missingWorker(j)
	if s == nil || s.probe == j || j.wait.has(runnable) {
		return false
	}
	refused := j.run != nil && j.run.missed == s
	return refused || s.closed[j.template.shape]
}

// probeForWorker sends the next call, or drops a stall that has none left.
func (ss *stalls) probeForWorker(s *stall) {
	switch {
	case s.held.len() > 0:
		s.probe = s.held.pop()
		ss.advance(s.probe)
	case s.callsWithoutWorker() == 0:
		ss.drop(ss.noWorker, s)
	}
}

func (s *stall) callsWithoutWorker() int {
	if j := s.probe; j != nil && !j.finished() && !j.refused {
		return s.held.len() + 1
	}
	return s.held.len()
}
