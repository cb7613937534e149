// Package slave runs a Meros slave (a Mesos agent) inside a Go program. A slave offers its
// machine's resources to the leading master, runs the tasks that frameworks launch, and repeats each
// status update until it is acknowledged.
//
//	func main() {
//		slave.Supervise(slave.Funcs{"resize": resize})
//		s, err := slave.New(slave.Config{Masters: []string{"127.0.0.1:5050"}, WorkDir: "/var/lib/meros", Logger: slog.Default()})
//		...
//		err = s.Run(ctx)
//	}
//
// [Supervise] must come first in main, because the slave starts copies of the program as task
// supervisors and function tasks. A work directory belongs to the first cluster that admits the slave,
// so the master must keep its state too.
//
// # Restarts
//
// The slave writes each launch and status update to a journal in Config.WorkDir before it acts on
// it. Tasks run under supervisor processes that outlive the slave. A slave that was stopped or
// killed takes over its tasks when it starts again with the same work directory and host name.
//
// The journal is checksummed. The slave discards a last write that a crash interrupted. If anything
// that had been flushed is damaged or missing, it refuses to start and leaves the tasks running.
// [Verify] makes the same check without starting a slave.
//
// # Isolation
//
// By default the slave uses every built-in isolator that works on the machine; Config.Isolators
// selects among them and Config.ExtraIsolators adds the program's own. On Linux as root:
//
//   - Cgroups enforce cpus and mem. A task that asks for none gets 0.01 cpus and 32 MiB.
//   - Namespaces show a task only its own processes, the host files that it may see, and its volumes.
//
// At start the slave logs one line with the isolators in use and what is missing. It refuses tasks
// that need a missing feature.
//
// # Disk space
//
// Sandboxes of ended tasks are kept for up to Config.SandboxAge. They are deleted earlier, oldest
// first, when there are more than Config.MaxSandboxes, a launch needs the space or the disk is
// nearly full. On Linux the journal has 1 MiB preallocated. If that runs out too, launches and
// status updates wait until there is room.
//
// The slave keeps a small record of each ended task for at least as long as its sandbox. The
// leading master reads these records for its route /history.
//
// docs/slave.md is the manual, and docs/schedulers.md describes the health checks that a slave runs.
package slave
