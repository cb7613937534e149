// Package supervisor runs containers as processes that outlive the slave.
//
// # Processes
//
// One supervisor process serves up to 64 tasks; if it dies, they are all lost. PID 1 of a container
// is the host's cat, shown as cat or meros-init. On a host without /bin/cat it is a copy of the
// slave's program, which uses more memory and starts more slowly.
//
// Supervisors run from a read-only copy of the slave's program file in memory. A restarted slave
// reuses it. After an upgrade, the old copy stays until its last task has ended.
//
// A job with --chdir or --stdout runs only once those are open. On a dead NFS mount it stays
// starting, and a kill gives it no grace period. Under a slave without root, as root, with
// capabilities or in a user namespace, the slave's program opens them instead, which makes the
// start slower.
//
// Without a PID namespace, the supervisor marks a task's processes with the soft RLIMIT_LOCKS. A
// daemon that changes that limit is killed through its cgroup, or else only when the supervisor's
// last task ends.
//
// # Signals and shutdown
//
//   - If the supervisor is killed, the slave logs each lost container, and reports a problem for 10
//     minutes.
//   - If it is stopped by a signal, the slave resumes it within 2 s, and reports a problem. It
//     cannot resume one that a debugger or a cgroup has frozen.
//   - If it gets SIGTERM, as at a shutdown, tasks with a PID namespace get their stop signal, and
//     are lost whatever their exit status. Another task is lost if, within 90 s, it dies of SIGTERM
//     or ends while no slave runs.
//   - A shutdown may stop the slave and then the tasks, before it signals the supervisor, as with
//     meros-tasks.service. The tasks are lost, because their exit records are in memory. A record
//     on disk survives, and its exit status counts: that of a task whose command and data exceed 64
//     KiB, or of a slave with its own RuntimeDir or without room in memory.
//   - The time for copying a task's output is added to the processor time in the task's record.
//     With cgroups, copying is slowed to as much again as the task's limit, and gets at least 0.1
//     processors.
package supervisor
