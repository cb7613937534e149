package launcher_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/testutil/workflows"
)

// A breach is a broken rule of the test of deploys.
type breach struct{ rule, detail string }

func (d *deployment) report(rule string, j job.Job) {
	if d.broken == nil {
		d.broken = &breach{rule, fmt.Sprintf("%s is %s after %d attempts: %s %s", j.ID, j.State, j.Attempts, j.Why, j.Error)}
	}
}

// noteDivergence is called when an attempt reaches the first of the remaining statements.
func (d *deployment) noteDivergence(call string, remaining []workflows.Statement) {
	stored := func(s workflows.Statement) bool {
		return slices.ContainsFunc(d.attempt.Children, func(o envelope.Outcome) bool { return o.Key == s.ID && !o.Restart }) ||
			slices.ContainsFunc(d.attempt.Answers, func(a envelope.Answer) bool { return a.ID == s.ID }) ||
			slices.Contains(d.attempt.Cleanups, s.ID)
	}
	s := remaining[0]
	withinHistory := stored(s) || s.Edit == workflows.Panic && slices.ContainsFunc(remaining, stored)
	if s.Edit.Breaks() && !withinHistory {
		d.diverged[call] = s.Edit
	}
}

// checkSafety holds at any time.
func (d *deployment) checkSafety() {
	d.checkQueues()
	for _, j := range d.list(job.Filter{TopLevel: true}) {
		// These two edits are bugs even with a single build, where they are ordinary errors.
		panics, misreads := d.diverged[j.ID] == workflows.Panic, d.diverged[j.ID] == workflows.ChangeResult
		mayFail := panics || misreads || strings.Contains(j.Error, errOutage.Error())
		doubled := func(round string) bool { return d.ledger.Doubled(d.original, round) }
		undone := func(round string) bool { return d.ledger.Undone(d.original, round) }
		earlier, present := d.roundsOf(j.ID)
		switch {
		case slices.ContainsFunc(earlier, undone):
			d.report("a clean-up of a finished round has run", j)
		case slices.ContainsFunc(append(earlier, present), doubled) && !misreads:
			d.report("a step and its fallback have both taken effect", j)
		case !j.State.Ended() || j.State == job.Failed && mayFail:
		case undone(present):
			d.report("a clean-up has run although no step had failed", j)
		case j.State != job.Succeeded:
			d.report("a call has failed although no step had", j)
		}
	}
}

// checkNothingIsHidden holds at rest: a problem names the function of each job that has not ended,
// unless that waits for its children.
func (d *deployment) checkNothingIsHidden() {
	open := d.openJobs()
	if len(open) == 0 {
		return
	}
	var problems strings.Builder
	for _, p := range d.world.Leading().Problems() {
		if p.Code != "calls-failing" && p.Code != "cleanup-failed" { // these are about calls that have ended
			fmt.Fprintln(&problems, p.Subject, p.Message)
		}
	}
	for _, j := range open {
		isParent := slices.ContainsFunc(open, func(child job.Job) bool { return child.Parent == j.ID })
		if !isParent && !strings.Contains(problems.String(), j.Name) {
			d.report("a call stands still, and no problem names it", j)
		}
	}
}

// checkNothingIsParked holds soon after a rollback.
func (d *deployment) checkNothingIsParked() {
	for _, j := range d.list(job.Filter{TopLevel: true, States: []job.State{job.BackingOff}}) {
		if j.Reason == job.ReasonParked && d.diverged[j.ID] == "" {
			d.report("a call is still parked after the rollback", j)
		}
	}
}

// checkEnds holds at rest after a rollback.
func (d *deployment) checkEnds(retried bool) {
	for _, call := range d.calls {
		_, present := d.roundsOf(call)
		switch j := d.inspect(0, call); {
		case d.diverged[call] != "":
		case !j.State.Ended():
			d.report("a call has not ended after the rollback", j)
		case j.State == job.Succeeded:
			var result workflows.Result
			require.NoError(d.t, json.Unmarshal(j.Result, &result))
			if err := d.ledger.CheckResult(d.original, roundPrefix(call, d.lastRound), result); err != nil {
				j.Error = err.Error()
				d.report("a call has the wrong result", j)
			}
		case retried && !d.ledger.Undone(d.original, present):
			d.report("a retry after the repair has not helped", j)
		}
	}
}

// checkAllHaveEnded holds at rest while both builds run. It covers the calls that a rollback cannot free.
func (d *deployment) checkAllHaveEnded() {
	for _, j := range d.openJobs() {
		d.report("a call has not ended although both builds run", j)
	}
}
