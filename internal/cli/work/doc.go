// Package work holds the commands that start, watch and stop work: runs, batch jobs, apps and
// scheduled jobs, with their status and output.
//
// # Restoring and recovering volumes
//
// Without --stop, save warns that the volume is in use. A save fails if the volume is restored or
// deleted meanwhile.
//
// restore replaces the volume's content with a tar archive, and stops the instance meanwhile. It
// refuses a damaged or oversized file before it stops anything. From a pipe, it can check only the
// first header in advance.
//
// If a restore or a move fails or is interrupted, the old data stay whole. The instance starts on
// them again at once, or within 30 s if the command was killed. A failover of Marathon also
// interrupts the command; run it again.
//
// After meros apply --await-data, the app waits with volume-missing until each volume is recovered,
// restored, or given up with meros volumes delete. An object's new keys also wait, until its spec
// next changes. Only an operator can list and recover entries.
//
// A plain apply starts empty, and names the entry. It waits 2 s for the slaves' answers, or 0.3 s
// with --detach. If a slave is slower, or if you are a tenant, it says only that the trash may have
// data. For an object, --detach and --dry-run print neither notice, because its volumes are not
// known yet.
//
// If the app's ID has changed, give recover the new ID. Name an object as KIND/NAME. The data that
// the entry replaces go to the trash. If the volume is on another slave, recover copies the data,
// and the entry stays although it is soon outdated.
//
// Without ENTRY, recover chooses the entry for a volume that waits for its data. It changes
// nothing, and lists the entries, if newer data may exist:
//
//   - A slave cannot be asked, or a slave that is not ephemeral has gone since the entry was made.
//   - The owner has a newer entry, or a former volume that is not in the trash yet.
//   - The entry was recovered or saved before.
//
// Wait for a silent slave if you can, and name an entry only if its time is that of the last
// deletion. recover cannot see a newer entry that was purged, so check the time with --dry-run if
// the owner was deleted or moved more than once.
//
// The subcommand ack fails for an app that waits for an operator instead of restarting.
//
// restore, recover, delete and purge take --dry-run, and ask for confirmation at a terminal. Only
// at a terminal do they accept a prefix of a volume's ID. The volumes of other frameworks can be
// listed and saved, and restored or deleted while no task has them; a controller stops its task for
// a restore. Only their own framework can move them.
//
// # Details of meros submit
//
// --exclusive takes a whole slave. At submission, Meros picks the most common size among the slaves
// that could hold the job, including slaves that a pool would add. If there is no such slave, give
// --cpus and --mem. The job then waits for a slave with exactly that many CPUs.
//
// A script also gets variables with names such as a.b, and exported Bash functions such as module.
// Begin it with #!/bin/bash, because dash, which is /bin/sh on Debian and Ubuntu, drops these. On
// such a system they need coreutils 8.30 or later, and an image's own variables with such names
// must be repeated with --env.
//
// meros submit warns of other SLURM_ variables that a script mentions.
//
// The signal KILL ends all processes of a job that is in its grace after a cancellation, a
// preemption or a drain.
//
// An array that was cancelled with more than 1,000 members left can be retried only as a whole.
//
// With --launcher NAME meros batch and meros submit use the durable launcher that a program has
// registered under that name, so they also list and retry its function calls. If the masters have
// no launcher and the cluster has one other, meros batch uses that.
//
// # Files of jobs
//
//   - --out PATH takes a file, a directory, or a pattern with *, ? and [a-z], none of which matches
//     /. ** between slashes stands for any number of directories, and follows no links. A job
//     succeeds only once its outputs are stored, and fails if an --out matches nothing. A gang's
//     outputs come from rank 0. Patterns skip Meros' own files, such as stdout, and inputs whose
//     content, mode and time are unchanged. A path without wildcards is stored whole, even if it is
//     an input.
//   - --out-on-failure also stores the outputs of an attempt that fails or is killed, such as a
//     test report, and skips missing ones. A killed attempt has 20 seconds for that. If it cannot
//     store them, only the slave's log says why.
//   - meros fetch JOB [DIR] downloads the outputs. It writes nothing if a file is already there
//     with other content, unless you pass --overwrite. Files keep their times, and their modes
//     within your umask. A repeat removes the .meros-fetch-* files of a download that was killed.
//     The console's page of a job links to its files.
//   - --store-logs stores the standard output and error of the last attempt when it ends, so meros
//     logs works without the slave. After a failure the slave gives that up after 20 seconds
//     without progress. It is not for gangs or functions.
//
// # Resolving names
//
// An ID wins over a name, and a name over a prefix. Running work wins over ended work.
//
// For exec, attach and volumes, a unique prefix of an ID wins over an app's short name. app:db
// always means the app.
//
// meros kill resolves all its names before it kills anything. On a terminal, it asks before it
// kills several instances of an app. While Marathon, Chronos or the launcher does not answer, give
// it a task's whole ID or a name with its kind.
package work
