// Package supervisor runs containers as processes that outlive the slave.
//
// This package is an implementation detail: it keeps compiling, but its behavior may change.
// Use packages slave and isolation.
//
// # Model
//
// A supervisor is the host program, started again through [Main] in a session of its own. It is an
// ordinary Go process and the parent of up to 64 tasks. It copies their output, enforces their
// leases, and records how they end. If it dies, its tasks are reported as lost. Those with a PID
// namespace die with it, and the slave kills the others.
//
// The [Runner] is the slave's side. It starts a container in these steps:
//
//  1. The isolators prepare a plan, and the Runner assigns it to a supervisor.
//  2. The supervisor claims the attempt. A claim can be made only once, so a task starts only once.
//  3. The supervisor creates the namespaces and forks the first process, which waits at a gate.
//  4. The isolators attach to that process, and the Runner opens the gate.
//  5. The process applies the plan to itself and calls exec.
//
// When the task ends, the supervisor kills what it has left behind, records the result, and closes
// the container's connection. A connection that ends without a result means a dead supervisor. A
// restarted slave connects to each container's socket again. It gives new containers only to
// supervisors that it has started itself.
//
// Between fork and exec a child makes only a fixed list of system calls. In a new PID namespace,
// PID 1 is an idle program beside the task, which is still the supervisor's child.
//
// # A container's directory
//
//	run         the launch, the first process and the exit, as lines with checksums
//	claim.N     who has taken attempt N: a supervisor, or a slave that has made it void
//	s           the container's socket
//	log         why the supervisor could not record a result, if so
//	meros-init  a link to the program of PID 1, which gives it its name
//
// # Where the rules are
//
// On both sides:
//
//   - claim.go: why a task starts at most once, whichever process dies.
//   - record.go: how an exit is recorded while no slave runs; how long that waits on a full disk.
//   - lease.go: an expired lease kills its container, with or without a slave.
//   - signal.go: which processes get a signal that is no part of a kill.
//   - protocol.go: the messages between slave and supervisor.
//   - main.go: how a copy of the host program learns its role.
//   - roles.go: how a supervisor process is started.
//   - self_*.go: supervisors run from a sealed copy, which an upgrade cannot change.
//
// In the slave:
//
//   - runner.go: which containers are recovered after a restart, and which are orphans; the API.
//   - monitor.go: how a restarted slave reconnects to a container; killing orphans; which event
//     reports a container's end, also when its supervisor has died.
//   - pool.go: how many tasks share a supervisor; when supervisors start, and when idle ones end.
//   - launch.go: how many containers are prepared at once; how often a start is retried when a
//     supervisor dies or is stuck.
//   - container.go: the kill for an exceeded limit; a kill is repeated until no process is left;
//     when resource updates apply.
//   - resume.go: a stopped supervisor is continued.
//   - remains.go: which processes are killed after a supervisor's death.
//   - orphans_*.go: which zombies a slave reaps when it is process 1.
//   - legacy_*.go: taking over from the supervisors of earlier releases.
//   - runtime_dir.go: whether a container's files are in memory or on disk.
//   - memory_*.go: which file system in memory is safe for them.
//   - secrets.go: secrets never reach the run file.
//
// In the supervisor:
//
//   - supervisor.go: when a supervisor exits.
//   - shutdown.go: what it does on SIGTERM, and which tasks then count as lost.
//   - supervised.go: one container's life; how long a task waits at its gate without a slave; a
//     tied task ends with its slave.
//   - kill.go: which processes get the stop signal or SIGKILL, but not when; what a task leaves
//     behind is killed.
//   - proctree*.go: finding and killing a tree of processes that keeps forking.
//   - reaper.go: exit statuses, and when a PID is safe to signal.
//   - output.go: how long the last output of an ended task is waited for.
//   - output_cost.go: the processor time for copying output is charged to the task, and limited.
//   - rotate.go: when stdout and stderr are rotated, and what happens to output on a full disk.
//   - sandbox.go: links and special files are refused as output files.
//   - session.go: how many exec and attach sessions a container may have.
//   - exec.go: when an exec command is killed.
//   - attach.go: when a slow reader is disconnected.
//   - child*.go: what a child does between fork and exec.
//   - stage*.go: the same outside Linux.
//   - rlimits.go: a child's rlimits.
//   - privileges_linux.go: a child's user, capabilities and system call filter.
//   - namespace_*.go: creating and entering namespaces, also without root; the OOM score of tasks.
//   - init_linux.go: PID 1, whose end kills its namespace.
//
// Files without rules:
//
//   - config.go: Config and its defaults.
//   - start_error.go: the type of a failed start's error.
//   - runner_unsupported.go: the Runner of systems that cannot run tasks.
//   - session_client.go: the slave's side of exec and attach.
//   - lease_*.go: a timer that counts a suspend.
//   - terminal_*.go: pseudo-terminals.
//   - syscalls_linux.go: the list of a child's system calls.
//   - fork_linux_*.go: the fork that carries it out.
//   - ids_linux*.go: the system calls for user and group IDs.
//   - job_starter.go: a batch job's working directory and output files.
//   - function.go: running a function task.
//   - program.go: the host program's functions and build.
//
// Decided elsewhere:
//
//   - The grace period, and when the stop signal (SIGTERM) becomes SIGKILL:
//     internal/core/slavecore/kill.go.
//   - When a task is killed at its time limit: internal/core/slavecore/time_limit.go.
//   - Which state an exit gives a task: internal/core/slavecore/exit.go.
//   - CPU and memory limits, and detecting an out-of-memory kill: isolation/cgroup. Disk limits:
//     isolation/disk.
package supervisor
