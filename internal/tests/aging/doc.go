// Package aging tests that an old cluster works like a new one. Real nodes with TLS, a queue, Marathon,
// Chronos and a controller run in virtual time, while an operator makes, uses and removes everything
// through the command line. The result is compared with a new cluster that has the same live things.
//
// Caps and retention times are scaled down, the network is in memory, and tasks have no processes.
//
//	go test -tags integration ./internal/tests/aging -v -rounds 25   # -v lists the tables that have grown
//
// The old cluster may cost at most 1.3 times as much as the new one. Add each new kind of thing to
// lives_test.go, each new key prefix to kinds_test.go, and each table that keeps the past on
// purpose to history_test.go, with its bound.
package aging
