// Package synccluster has no code, only tests: real nodes in virtual time. Three master shells with hashicorp/raft and its files, slave
// shells with their journals, and framework sessions run in a bubble of package testing/synctest, with connections in memory and virtual
// time. A seed decides the faults; the schedule is the Go runtime's, so that a run does not repeat.
//
// Within 30 s of the last fault, a write must commit and reach every master. No master may log without bound.
//
// What the simulator (internal/sim) models is real here: the shells, the election, the wire and the goroutines. What is not: sockets, and
// the processes of tasks. Files are real, and a write takes no virtual time.
//
//	go test ./internal/tests/synccluster -seed 7 -seeds 100
package synccluster
