// Package chronos runs scheduled and dependent jobs on a Meros cluster. It serves the REST API of
// Chronos 2 and 3.
//
//	s, err := store.Open("/var/lib/chronos/state.db")
//	c, err := chronos.New(chronos.Config{Store: s, Framework: framework.Config{Masters: masters}})
//	go http.Serve(listener, c.Handler())
//	err = c.Run(ctx)
//
// A schedule is an ISO 8601 repeating interval (R/2026-03-01T09:00:00Z/P1D) or a crontab
// expression. A job with parents runs when all of them have succeeded since it last started.
//
// All state is in [Config.Store], so a restarted Chronos continues where the last one stopped. With
// store.InCluster and framework.Config.StandBy, a standby instance takes over.
//
// # Guarantees
//
// A target is a time at which a job is due.
//
//   - A call that succeeds is durable. After a job is deleted or changed, no run of the old
//     definition starts.
//   - A target starts within the job's epsilon, or gets exactly one MISSED row in the history, with
//     the reason. With "catchup" it runs late instead. Without an epsilon it waits for room for up to
//     12 hours, or until six of its launches have been refused or dropped. A manual run that takes it
//     over lifts the limit of 12 hours.
//   - A target that certainly did not start is tried again. Unless the job has "atMostOnce", so is
//     one that was preempted, and up to "retries" times one that failed or was lost.
//   - Runs of a job do not overlap unless it is "concurrent". Tasks have a lease, so a task on a
//     slave that is cut off ends before another starts. A lease cannot cover a suspended machine;
//     for that, each run has a rising RUN_TOKEN to use as a fencing token.
//   - A disabled job stays disabled through [Client.EnsureJob], and through meros apply of a file
//     that lacks "disabled". AddJob, and a POST or PUT of a definition, replace the whole job: they
//     enable it unless they set "disabled". [Client.PauseJob] and [Client.ResumeJob] change only that field.
//
// # Use from Go
//
// A [Client] manages jobs from any node, whichever instance leads.
//
// Methods such as [Chronos.AddJob] need no HTTP. A [Chronos] is a framework.Scheduler
// that uses its session's clock, so it also runs in a simulated cluster (framework/frameworktest).
//
// docs/chronos.md is the user manual.
//
// # Runs and schedules
//
// GET /v1/scheduler/history/NAME returns a job's "rows", and the targets of its "unfinished" runs.
// In the "arguments" parameter of a requested run, spaces separate words even within quotes.
// Passing arguments to a shell command takes the rights to replace the job.
//
// The runs of a job with highPriority are placed before those of other jobs. An asynchronous run
// that never reports is retried only if its job has a maxCompletionTime.
//
// # Reading definitions
//
// Definitions are read as leniently as Marathon's. Chronos also accepts names in any letter case,
// "2" for 2, "*/60", and a number or boolean wherever text is expected. It refuses an amount below
// 0.001. A stored job keeps running even if a later release would refuse it.
//
// # Notifications
//
// The POST for a successful run has "succeeded": "true". Such reports are dropped while 500
// notifications wait, which leaves room for failures. If no notifier is configured, the first
// notification logs a warning.
//
// A notification is retried if the server is down or hangs up, or answers with SMTP's 4xx or HTTP's 408,
// 429 or 5xx. Retry-After pauses all of that notifier's notifications, for at most an hour.
//
// # A full store
//
// To keep existing jobs running, Chronos reserves 2 KiB of the store for each job, up to 8 MiB, and
// shortens histories. If the reserve is used up too, runs wait until a job is deleted.
package chronos
