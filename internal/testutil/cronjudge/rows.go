package cronjudge

import "slices"

// rows compares what the cron tells of a job's runs with what has happened.
func (x *judge) rows(j *job) {
	for _, r := range j.runs {
		i := slices.IndexFunc(j.rows, func(row *Row) bool { return row.Target == r.Target && row.Attempt == r.Attempt })
		switch {
		case r.Ended == Never || r.Ended+x.Resume > x.h.Until || x.health.well(r.Ended, x.Resume, r.Slave) > x.h.Until:
			// the cron may not have heard of it yet
		case i < 0:
			x.blame(RuleHistory, j, "nothing is told of the run for its target at %ss that was on %s from %ss to %ss", sec(r.Target), r.Slave, sec(r.Began), sec(r.Ended))
		default:
			x.row(j, r, j.rows[i])
		}
	}
	for _, row := range j.rows {
		real := slices.ContainsFunc(j.runs, func(r *Run) bool { return row.Target == r.Target && row.Attempt == r.Attempt })
		failed := row.Exit != 0 && x.health.struck(row.Target, row.Target+x.Resume) // a slave could not start it
		if row.Outcome == Exited && !real && !failed {
			x.blame(RuleHistory, j, "a run for its target at %ss is told to have ended with %d, but there was none", sec(row.Target), row.Exit)
		}
	}
}

// row judges what is told of a run that has ended.
func (x *judge) row(j *job, r *Run, row *Row) {
	truth := row.Outcome == Exited && row.Exit == r.Exit
	switch {
	case r.Exit < 0: // it was killed: nobody knows better
		truth = row.Outcome == Lost || row.Outcome == Exited && row.Exit != 0
	case row.Outcome == Lost:
		truth = x.health.broken(r.Began, r.Ended+x.Resume)
	}
	if !truth {
		x.blame(RuleHistory, j, "the run for its target at %ss has ended with %d, but it is told as %s with %d", sec(r.Target), r.Exit, row.Outcome, row.Exit)
	}
}
