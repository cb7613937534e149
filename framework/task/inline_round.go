package task

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/launcher/job"
)

// maxInlineRounds ends the run of a workflow that would continue for ever.
const maxInlineRounds = 1000

// beginRound empties the job's history and gives it a new input, unless it has to stop the run.
func (j *inlineJob) beginRound(input []byte) {
	if !j.checkReached() {
		return
	}
	j.rounds++
	if j.rounds == maxInlineRounds {
		j.inline.stop(fmt.Errorf("%q has not ended after %d inline rounds; end it with a signal, a stand-in or a deadline",
			j.given.Job, maxInlineRounds))
		return
	}

	j.given.Round++
	j.given.Input = input
	j.given.Children = nil
	j.given.Answers = nil
	j.given.Cleanups = nil
	j.given.Finals = nil
	j.given.Checkpoint = nil

	j.cleanups = nil
	j.ends = nil
	j.replay = replay{}
	j.readmitSignals()
}

// readmitSignals adds the future signals with default IDs that signalsOf has taken for repeats. A new
// round forgets such an ID once it was read.
func (j *inlineJob) readmitSignals() {
	now := j.inline.Now
	if now.IsZero() {
		return
	}
	for _, s := range j.inline.signalsByTime(j.given.Job) {
		s.ID = cmp.Or(s.ID, s.Name)
		hasSameID := func(unread job.Signal) bool { return unread.ID == s.ID }
		if s.ID == s.Name && s.Time.After(now) && !slices.ContainsFunc(j.signals, hasSameID) {
			j.signals = append(j.signals, s)
		}
	}
}
