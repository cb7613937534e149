package task

import "github.com/meros-project/meros/internal/base/envelope"

// A workflow's wait whose answer is known returns at once. The answer is stored later, but no later
// than anything that the attempt makes of it.
//
// A Func gets only stored answers, because it acts by itself and need not repeat its path. If it
// crashed after acting on a signal, its next attempt could get that signal again under another ID.

// knownAnswers are those that an attempt has taken. The attempt's lock guards them.
type knownAnswers struct {
	taken    envelope.Taken
	byID     map[string]*envelope.Answer
	failures int  // how many failed calls the function had read at the last answer
	caughtUp bool // the function has reached all of its history
	// beforeLocal says that the attempt is suspended only because a local step must not run sooner.
	beforeLocal bool
}

// knownAnswer returns the answer to a wait that has no stored one, or nil if it has to be asked for.
func (a *attempt) knownAnswer(w *envelope.Wait) *envelope.Answer {
	a.mu.Lock()
	defer a.mu.Unlock()
	k := &a.known
	if answer := k.byID[w.ID]; answer != nil {
		return answer
	}

	if w.Deadline != nil { // only the launcher can tell whether it has passed
		return nil
	}
	k.taken.After = len(a.given.Answers)
	if a.given.Known == nil || k.taken.IsFull() || w.Validate() != nil || !a.wouldStoreWait() {
		return nil
	}
	answer := a.given.TakeKnown(w)
	if answer == nil {
		return nil
	}

	if k.byID == nil {
		k.byID = map[string]*envelope.Answer{}
		k.taken.Program, k.taken.UniqueIDs = a.program(), a.needsUniqueIDs()
	}
	k.byID[w.ID] = answer
	k.taken.Add(answer)
	if len(a.final) != k.failures {
		k.failures, k.taken.Failures = len(a.final), a.failuresRead()
	}
	return answer
}

// wouldStoreWait reports whether a suspension would now store a wait, and do nothing that cannot be
// left for later. Code that does not fit its history must not use up a signal. The lock is held.
func (a *attempt) wouldStoreWait() bool {
	f := a.ensureFamily()
	goesOn := a.Err() == nil && !f.suspended && f.refused == nil
	versionStored := a.def.version == 0 || a.given.HasHistory()
	if !a.isWorkflow() || !goesOn || !versionStored || len(f.changed)+len(f.cancel) > 0 {
		return false
	}

	if !a.known.caughtUp {
		unreached, _ := a.unreached()
		a.known.caughtUp = len(unreached) == 0 || a.reporter.resumed
	}
	return a.known.caughtUp
}

func (a *attempt) hasUnstoredAnswers() bool { return len(a.known.byID) > 0 }

// withAnswers returns a report as it is sent. It accepts nil. The lock is held.
func (a *attempt) withAnswers(r *envelope.Report) *envelope.Report {
	if r == nil || !a.hasUnstoredAnswers() {
		return r
	}
	outer := a.known.taken.Enclose(*r)
	if a.known.beforeLocal && r.Kind == envelope.Suspended {
		outer.Taken.Suspension = nil // or the launcher would schedule the step
	}
	return outer
}

// positionOfAnswer returns where an answer is or will be among the stored ones. The lock is held.
func (a *attempt) positionOfAnswer(answer *envelope.Answer) (position int, found bool) {
	for i := range a.given.Answers {
		if &a.given.Answers[i] == answer {
			return i, true
		}
	}
	for i, taken := range a.known.taken.Answers {
		if a.known.byID[taken.ID] == answer {
			return len(a.given.Answers) + i, true
		}
	}
	return 0, false
}
