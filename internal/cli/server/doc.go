// Package server holds the commands that run masters, slaves and schedulers, and those that manage
// the masters' membership and work directories.
//
// # What meros doctor checks
//
// A check that cannot run is listed as skipped. The command writes only a temporary file, to time
// the disk. --master replaces the addresses in the work directory.
//
//   - Kernel: a missing feature, or no io controller of cgroup v2, is a warning. No pidfds or
//     close_range is an error.
//   - Firewall, as root: blocked service ports are an error.
//   - Resolvers: a silent resolver, or none, is a warning.
//   - Free space: under 1 GiB or 5 % is a warning, and under 256 MiB an error.
//   - Flush time: over 100 ms is a warning. Over 5 s, or a failed write, is an error.
//   - Certificate: a tenth of its life left is a warning, and an invalid certificate an error.
//   - Masters: a silent master is a warning. It is an error if none answers a slave.
//   - Clock, once the node has joined: 2 s off a master's is a warning, and a minute an error.
package server
