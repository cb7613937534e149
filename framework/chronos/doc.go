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
//     the reason. With "catchup" it runs late instead.
//   - A target that certainly did not start is tried again. So is one that was preempted, and one
//     that failed or was lost, up to "retries" times, unless the job has "atMostOnce".
//   - Runs of a job do not overlap unless it is "concurrent". Tasks have a lease, so a task on a
//     slave that is cut off ends before another starts. A lease cannot cover a suspended machine;
//     for that, each run has a rising RUN_TOKEN to use as a fencing token.
//   - A job that an operator has disabled stays disabled.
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
// # Runs on request
//
// A command that waits for a run reports each attempt, and waits through a failover of Chronos. It
// exits with the status of the last attempt, or 1 if there is none. "PUT
// /v1/scheduler/job/NAME?report=true" answers with the run's "target". "GET
// /v1/scheduler/history/NAME" has the "rows", and the targets of the "unfinished" runs.
//
// "PUT /job/NAME?arguments=WORDS" replaces "arguments" for one run. Spaces separate words even
// within quotes, and semicolons are dropped. A shell command gets the words appended, each quoted;
// that takes the rights to replace the job.
//
// # Schedules and leases
//
// A job without a period has a default lease of 10 minutes. A lease longer than the period gets a
// warning, because the next run must wait for it.
//
// A schedule without a start begins when it is first sent. An edit that leaves the schedule as it
// is, such as a new command or description, starts no run. Sending the same job again over HTTP, or
// enabling a disabled one, begins the schedule anew. Chronos stores the start that it chose with
// milliseconds, as in "09:00:00.000Z". If you wrote a past start in that form, removing it in the
// same edit as another change also starts no run.
//
// Days, months and years follow the calendar of the job's zone. A monthly job of the 31st returns
// to the 31st after February.
//
// # Placement
//
// "gpus" gives each run whole GPUs. Jobs without GPUs may also run on slaves that have some. The
// runs of a job with highPriority are placed before those of other jobs.
//
// # Standby instances
//
// If you run a chronos.Chronos yourself, read jobs only on the leading instance. A standby forwards
// changes to the leader, in order, and keeps up to 10,000 of them while no instance leads. A
// forwarded AddJob of an unchanged job does nothing. If the leader dies before it answers, the call
// ends with 504.
//
// # Asynchronous jobs
//
// With maxCompletionTime, a run that does not report fails that long after its start. Otherwise it
// fails when the job is due again, unless the job is "concurrent", and at the latest a day after
// its command ended. It is then not retried.
//
// # Reading definitions
//
// Encodings, unknown fields, repeated keys, warnings and "?strict=true" work as in Marathon.
// Chronos also accepts names in any letter case, "2" for 2, "*/60", and a number or boolean
// wherever text is expected. It refuses an amount below 0.001. A stored job keeps running even if a
// later release would refuse it.
//
// # Notifications
//
// A job with "notifyOnSuccess": true also reports each successful run. The POST then has
// "succeeded": "true", and a Go notifier sees Notice.Succeeded. Such reports are dropped while 500
// notifications wait, which leaves room for failures. If no notifier is configured, the first one
// logs a warning.
//
// Each address gets its own message, so one that the server refuses does not affect the others.
//
// A temporary failure is retried for a day, after 5 s at first and every 15 minutes in the end.
// That covers a server that is down, an SMTP reply of 4xx, and an HTTP status of 429 or 5xx. Up to
// 1,000 notifications wait for a retry, in memory: they are lost when Chronos stops.
//
// # History
//
// The history file is rotated to FILE.1 up to FILE.10 at 100 MiB, unless it is a pipe or a device.
//
// # Limits
//
// A job has at most 64 KiB of JSON.
//
// A full store refuses new jobs, and changes that make a job larger, with 503. Existing jobs keep
// running: Chronos reserves 2 KiB of the store for each job, up to 8 MiB, and shortens histories.
// If that is used up too, runs wait until a job is deleted.
package chronos
