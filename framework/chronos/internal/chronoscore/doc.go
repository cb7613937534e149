// Package chronoscore is Chronos' state machine, which decides which jobs are due, which may run, and what
// must be stored first.
//
// A Core changes only in Step. It has no clock, I/O or goroutine: time is an argument, and package
// chronos performs the effects in order. Time zones and crontab expressions are passed in as values
// ([time.Location], [Calendar]).
//
// # Durability
//
// One commit is in flight at a time, and later changes go into the next. A run is launched, a
// terminal status is acknowledged, and a caller is answered only after the corresponding commit.
// Runs change in memory at once, and their commit is retried until it succeeds. Definitions change
// in memory only once they are stored, and a full store refuses them.
//
// # Targets
//
// A target is a time at which a schedule is due. The commit that launches a target's first attempt
// also advances the schedule. Until then the target remains the schedule's next one, even across a
// crash. Afterwards it is a [Run] with its own record. It ends in history rows: one MISSED row, or
// one row for each attempt that may have started.
//
// A Patient job's target also gets its record when it has waited for room for a whole epsilon.
package chronoscore
