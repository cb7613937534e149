// Package pairs tests that features work together. It has three lists: ways to start work
// (ways_linux_test.go), options that work asks for (options_linux_test.go), and clusters
// (clusters_linux_test.go and the simulator). It plans few runs that cover every pair of entries. In
// each, the work runs and its options have their effects, or it meets a row of the table of refusals.
//
// Every way runs the same shell script, which checks its options from the inside and then sleeps
// while the test checks them from the outside. CONTRIBUTING.md says how to add and run an entry.
package pairs
