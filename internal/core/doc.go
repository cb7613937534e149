// Package core groups the deterministic state machines of the master, the slave and a framework,
// with the messages and the replicated state that they share. Nothing here has a clock, a
// goroutine or I/O.
package core
