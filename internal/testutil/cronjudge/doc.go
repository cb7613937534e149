// Package cronjudge says whether a cron has kept its word. A [History] is what was recorded of it: the changes that clients made to jobs, what has
// truly run, what the cron itself tells of its runs and its misses, and the faults that struck meanwhile. [Judge] finds in it what must not be:
//
//	LOST     a target had no run, though the cluster was well for long enough to start one
//	SILENT   a target had no run, the cluster was not well, and no record of a miss says so
//	LIAR     a target was recorded as missed that has run, or twice
//	EARLY    a run began before its target
//	DUP      a target has run twice: of a job that must not ever, of others without a failure or a fault that explains it
//	OVERLAP  two runs of a job were there at once that must not be
//	ZOMBIE   a run began after its job was deleted, or was tried again after it was killed
//	STALE    a run began for a target that no schedule of its job has any more
//	TOKEN    the tokens of a job's runs do not rise
//	DEADAIR  when the last fault was over, something was due and nothing at all was started in time
//	HISTORY  what the cron tells of a run is not what has happened
//	LINEAR   the answers to a job's clients cannot have come from one job that is changed by one at a time
//	LATE     while nothing was broken, runs began too late after their targets
//	DEP      a job began before all its parents had succeeded since its last run
//	LOGS     a program has said what no program may say, or has ended by itself
//	VACANT   the instance that led was killed, and the one that stood by for it did not lead in time
//
// A cluster is well while more than half of its masters hear each other, and one instance of the cron and one slave hear them. Nobody is while the machine
// itself stands still, on which all of them are processes: programs that only a timer starts show that, and how late anything begins there.
//
// While the cluster is well, a miss has only two excuses: an earlier run that may still be there and
// must not overlap, and a launch for this target that was on its way to a slave when a fault struck.
// Other frameworks are no excuse. A partition earns time for a failover only if it needs one.
//
// A job without an epsilon is Patient. Its target is LOST unless it runs, an earlier run is in its way, a
// later target of the same outage stands for it, a restore intervenes, or 12 hours pass. A miss without
// an alarm is SILENT, except behind a slow run that began in time, or before an outage's latest target.
//
// Histories have a text form, in which testdata has one for each of these and for what only looks like it. The worlds that make histories,
// a simulated one and one of real processes, print theirs in it when something is wrong. Nothing here reads a clock, a file or a random source.
package cronjudge
