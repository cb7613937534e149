// Package slavecore is the state machine of a slave: registration, tasks and executors, status
// update streams, and the order in which they reach the disk.
//
// A Core changes only in Step. It has no clock, I/O or goroutine. The shell performs its effects in
// order and reports the results as events.
//
// # Terms
//
// The glossary in docs/concepts.md has the terms that users know. These are the core's own:
//
//   - shell (I/O driver): package slave.
//   - reign (leader epoch): the number by which messages of a deposed leader are refused.
//   - journal (write-ahead log): the records from which a restarted slave recovers.
//   - checkpoint (group commit): one write of records to the journal, with one flush.
//   - continuation (callback): an action that runs once its record is on disk.
//   - linked, registered: there is a connection to a master; that master has also accepted the slave.
//   - container: what the shell runs for a task or a custom executor, with or without an image.
//   - group (pod): the tasks of one LaunchGroup under the built-in executor.
//   - stream: the unacknowledged updates of one task or operation. Only its head is in flight.
//   - status window (flow control): the bytes of updates that a framework may leave unacknowledged.
//   - operation: a change of the slave's reservations or volumes, which are part of its total.
//   - probe: one run of a check.
//   - recheck: an extra health probe after a failure. Unlike a regular one, it cannot lead to a kill.
//   - degraded, unfit: by its self-check the slave is chosen last; it takes no new work.
//   - stalled, hung: a write does not complete; for so long that the slave's jobs may be replaced.
//   - owner, borrower: a task with its own resources; one that runs on a loan, and may be evicted.
//   - spare (oversubscription): the part of the owners' requests that may be lent.
//   - reclaim: a drain that the slave begins by itself, on notice that its machine will be taken.
//   - node stop: a stop that the tasks cannot outlive, as in a container.
//
// # Durability
//
// A task is journaled before it starts (T5), and a status update before it is sent. A new reign
// is journaled before any of its messages is obeyed (L1). All records of one Step
// share one Checkpoint, so a message with a thousand launches costs one flush.
//
// # Files
//
// The master:
//
//   - registration.go: how often the slave tries to register, and when it gives up on a connection;
//     what it reports; what it does when a master refuses it or orders it to shut down.
//   - ping.go: when the slave gives up on a silent master and reconnects. Its tasks keep running.
//   - self_check.go: when the slave reports itself as degraded, unfit or hung, and when that clears;
//     the problems in its answer to pings.
//   - fencing.go: messages of another cluster or of a deposed leader are refused.
//   - launch_expiry.go: when a launch that has not started is too old to start, after a partition,
//     a pause or a restart.
//   - lease.go: how often leases are renewed; a task waits for its lease, and is killed when it
//     expires.
//
// Tasks:
//
//   - launch.go: a task is journaled and then started.
//   - launch_check.go: why a launch is refused, and how that is reported.
//   - exit.go: which terminal state and reason a failed start or an exit gives.
//   - kill.go: how long the grace period is; when the stop signal (SIGTERM) becomes SIGKILL, and
//     how often that is repeated; which state a killed task gets.
//   - stop_delay.go: how long a killed task is out of discovery before it gets the stop signal.
//   - time_limit.go: when a task is killed for running longer than its MaxCompletion.
//   - signal.go: the signal before that limit, and signals that a framework sends.
//   - group.go: when a member that ends takes its group with it.
//   - health.go: how often checks run, and their grace period; after how many failed health checks
//     a task is killed.
//   - listeners.go: ports that another task holds, and those not to offer.
//   - service.go: when a task counts as available for discovery.
//   - drain.go: a drain kills all tasks within its grace and refuses new ones.
//   - reclaim.go: a reclaim notice is a drain that the master cannot end.
//   - stop.go: which tasks are killed when the slave stops or leaves, or a framework is removed,
//     and how long a stop waits.
//   - node_stop.go: a stop that the tasks cannot outlive, as in a container, reports them as lost;
//     how long function calls may finish first.
//   - function.go: when the progress of a function task is reported.
//
// Lending:
//
//   - spare.go: how much may be lent, from the history of the owners' use.
//   - lending.go: when a borrower is accepted, and when it is evicted.
//
// Status updates:
//
//   - status_stream.go: when an unacknowledged update is sent again, and the backoff; updates go
//     one at a time, in order; an acknowledged end makes the slave forget the task.
//   - stream.go: the queue of unacknowledged updates, for a task or an operation.
//   - status_window.go: how many bytes of large updates a framework may have unacknowledged.
//   - status.go: creating an update and journaling it; what a task's end releases; the last update
//     of a removed framework's task.
//   - volume_guard.go: which operations fail because of a volume's content.
//   - operation.go: applying reservations and volumes, and repeating their outcomes.
//
// Custom executors:
//
//   - executor.go: when one starts; its registration, idle and shutdown timeouts; what becomes of
//     its tasks when it exits.
//   - executor_conn.go: its subscription; how long it may be disconnected; the limits on its
//     updates and messages.
//   - idle_devices.go: when an idle one is ended because another container needs its GPUs.
//   - executor_limits.go: its container's CPU and memory limits.
//
// The journal:
//
//   - checkpoint.go: what waits for a write; the slave stops when a write fails.
//   - recovery.go: which tasks and executors are adopted, started or reported as lost after a
//     restart or a reboot; how long an executor has to reconnect; when changed resources are
//     refused.
//   - compact.go: what a compacted journal keeps.
//
// Files without rules:
//
//   - config.go: the defaults of all timeouts and limits.
//   - core.go: Step.
//   - event.go: the events and effects.
//   - timer.go: the timer heap.
//   - record_names.go: the journal's records, which package slaverecord defines.
//   - task.go: the records of frameworks and tasks in memory.
//   - ordered.go: a map in insertion order.
//   - uuid.go: UUIDs and jitter.
//   - history.go: what the shell records of an ended task.
//   - view.go: snapshots for readers.
//   - stats.go: metrics.
//   - check.go: the invariants. Health checks are in health.go.
//
// Decided elsewhere:
//
//   - When a silent slave is marked unreachable: internal/core/mastercore/slave_timeout.go.
//   - Finding the leader, and the pause between connections: slave/connect.go.
//   - When the journal is compacted, journal damage, a full disk, and deleting sandboxes: package
//     slave.
//   - The default grace period: offer.DefaultKillGrace.
//   - Which processes get a signal: internal/host/supervisor/kill.go.
//   - Kills for too much memory or disk: internal/host/cgrouptree and isolation/disk.
package slavecore
