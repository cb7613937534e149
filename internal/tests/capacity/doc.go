// Package capacity tests that nodes in small cgroups can hold, load again and finish all that they
// have accepted.
//
// It fills embedded nodes with work of one shape, restarts them, kills the leader, lets everything
// run and submits again. No process may be killed for memory, every accepted job must end, and the
// empty queue must take work. When a record gains a field that can be large, count it in
// framework/launcher/internal/queue/account.go.
//
// Run it as root. With -profiles DIR it writes heap profiles.
//
//	go test -tags integration ./internal/tests/capacity   # five fixed shapes
//	go test -tags integration ./internal/tests/capacity -v -timeout 1h -seed 7 -seeds 4 -keep 2s
package capacity
