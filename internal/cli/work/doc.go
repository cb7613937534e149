// Package work holds the commands that start, watch and stop work: runs, batch jobs, apps and
// scheduled jobs, with their status and output.
//
// # Volumes
//
// "meros volumes save" fails if the volume is restored or deleted meanwhile. From a pipe, "restore"
// can check only the archive's first header before it stops the instance. "ack" fails for an app
// or an object that waits for an operator instead of restarting.
//
// If an app's ID has changed, "recover" takes the new ID. If the volume is on another slave than
// the entry in the trash, the data are copied, and the entry stays.
//
// The volumes of frameworks other than Marathon can be listed and saved, and restored or deleted
// while no task has them; a controller stops its task for a restore. Only their own framework can
// move them.
//
// # Batch jobs
//
// Where /bin/sh is dash, exported Bash functions and variables with names such as a.b need
// coreutils 8.30 or later. An image's own variables with such names must be repeated with --env.
//
// With --out-on-failure, a killed attempt has 20 seconds to store its outputs. If it cannot store
// them, only the slave's log says why.
//
// # Resolving names
//
// An ID wins over a name, and a name over a prefix. Running work wins over ended work. A prefix
// counts only at a terminal, or if it has the first eight digits of a generated ID. The commands that
// delete something or replace a volume accept no abbreviation without a terminal.
package work
