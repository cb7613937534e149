// Package pairs tests that features work together. It has three lists: ways to start work
// (ways_linux_test.go), options that work asks for (options_linux_test.go), and clusters
// (clusters_linux_test.go and the simulator). It plans few runs that cover every pair of entries. In
// each, the work runs and its options have their effects, or it meets a row of the table of refusals.
//
// Every way runs the same shell script, which checks its options from the inside and then sleeps
// while the test checks them from the outside.
//
// TestPairs uses real processes, and TestSimulator the simulator. Only some hosts support disk-io,
// so it is combined with no other option. Options that take long to show their effect, such as
// leases, time limits and the stop of a node, run on real processes only in the soak. So do the
// clusters slow, full-stores and at-budget, apart from a sample.
//
// Every new field of a task needs an option, which says how each way asks for it and checks its
// effect, or a reason in fields_linux_test.go why it needs none. A combination that cannot work, or
// a known fault, goes into refusals_linux_test.go.
//
// The flags of the test:
//
//	-run Manual -rewrite          updates the manual's tables; needed after each new entry
//	-pair pool/submit/gpu+image   makes one run, as a failure prints it
//	-pair 'one-node/*/gpu,image'  tries each option alone with every way; any part may be * or a list
//	-soak                         adds the slow options and clusters
//	-seed N                       combines the pairs into other runs
//	-wait 20s                     gives up sooner
//	-programs DIR                 keeps the built programs for the next time
package pairs
