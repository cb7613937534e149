// Package server holds the commands that run masters, slaves and schedulers, and those that manage
// the masters' membership and work directories.
//
// # What meros doctor checks
//
// The command grades its findings as follows:
//
//   - Kernel: the lack of pidfds or close_range is an error, and of any other feature a warning.
//   - Firewall, as root: blocked service ports are an error.
//   - Resolvers: a silent resolver, or none, is a warning.
//   - Free space: under 1 GiB or 5 % is a warning, and under 256 MiB an error.
//   - Flush time: over 100 ms is a warning. Over 5 s, or a failed write, is an error.
//   - Certificate: a tenth of its life left is a warning, and an invalid certificate an error.
//   - Masters: a silent master is a warning. It is an error if none answers a slave.
//   - Clock, once the node has joined: 2 s off a master's is a warning, and a minute an error.
package server
