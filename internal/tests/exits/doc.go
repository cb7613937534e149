// Package exits tests every way in which a machine can go against every kind of work. It runs real
// nodes and commands in virtual time, with goroutines for tasks, and writes the table in
// docs/failures.md.
//
// The flag -rewrite updates that table.
package exits
