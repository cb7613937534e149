// Package stores decides how large the frameworks' stores may grow, refuses new work when a master
// is short of memory or disk, and keeps the master's value files.
//
// # After an election
//
// A new leader raises the limits once every master has reported its disk space. Until then, a store
// below 256 MiB cannot grow past 256 MiB. A store that is already larger keeps accepting work, so a
// master that is down does not block a deep backlog.
package stores
