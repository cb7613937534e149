// Package disasters plays an operator who backs up, restores, copies and changes a cluster of real
// processes with TLS, while jobs are submitted and a database counts on its volume. It uses the
// meros command, and runs the commands that errors and problems print.
//
//   - history: the steps, their generator and the shrinker
//   - world: the namespace and the operator's terminal; site: the nodes of one cluster
//   - backups, place, restores, masters, slaves, certificates, slow: the actions
//   - settle: the checks after each step; follow: what the operator does about advice
//   - database, jobs, workloads: the work, and what must remain of it
//   - program: the nodes that need Go code; planted: bugs that the rules must find
//
// The masters are replicas, come from meros init, or use ZooKeeper. A seed gives a history of eight
// steps, such as "replicas: backlog, snapshot, drain, move, restore". After each step the operator
// follows the advice until the cluster has settled, and after each restore the leader is killed
// once. These rules hold:
//
//   - A backup alone brings the cluster back, with every job, secret and file from before it. It
//     undoes no revocation.
//   - A backup that meros status shows without a problem restores from every master's host. No
//     restore guesses among rival backups.
//   - The database runs on its newest copy whenever that slave is connected, and that copy is never
//     destroyed.
//   - No master, slave or job of a copy appears in its original, or the other way round.
//   - A slave that runs returns, and meros status names each one that is off.
//
// The first step adds a workload, which must outlast every other step:
//
//   - backlog: held jobs whose scripts are cold values; they run unchanged at the end
//   - loan: a borrower and its owner run, and the leader counts the loan once
//   - placed: a job waits for its custom runner, and others go to their preferred slave
//   - schedule: a function's paused schedule makes no call until it is resumed
//   - calls: a workflow waits for a signal, and does not repeat its finished step
//   - guarantee: a role preempts a neighbour who fills every disk beside the database's volume
//
// Run it as root:
//
//	go test -tags integration ./internal/tests/disasters   # six fixed histories
//	go test -tags integration ./internal/tests/disasters -timeout 1h -seed 7 -seeds 24 -shrink
//	go test -tags integration ./internal/tests/disasters -v -history 'init: backup, lose 7'
//
// A failure prints the ends of the logs, the operator's commands, its history and the broken rule;
// -shrink removes the steps that it does not need. A seed fixes the steps and not their timing. Add
// each new action to one of the fixed histories, because only the soak plays seeds, the longer
// histories (-soak) and TestPlantedBugs. To test an earlier release, name its command in TEST_MEROS
// and pass -snapshots.
package disasters
