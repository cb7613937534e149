// Package owed checks that every role gets what docs/reference/sharing-rules.md promises it.
// It plays small random worlds in the simulator, with real launchers, and judges them with an oracle
// that shares no code with the planner or the allocator.
//
// The rules, by the names that a failure prints:
//
//   - owed: work that is owed starts within a minute, unless a sentence of that page excuses the wait.
//   - kept: no limit is exceeded, and no start takes room that an unlent guarantee needs.
//   - kill: each preemption is justified by the claim that it names.
//   - ends: preemption comes to an end.
//   - explain: the reason that the queue gives for a wait is true.
//   - listed: a role that waits for a minute within a guarantee that preempts is guarantee-held.
//   - idle-limit: a limit above the cluster's total changes nothing.
//
// The files:
//
//   - world_test.go, format_test.go: a world, and its text.
//   - generate_test.go, shrink_test.go: a seed's world, and a smaller one that fails likewise.
//   - play_test.go, observe_test.go: running a world, and recording what its leader does.
//   - books_test.go, claims_test.go, victims_test.go: the oracle's accounting, its claims, and its
//     exhaustive search for victims.
//   - rule_*_test.go, excuses_test.go: the rules, and the documented exceptions to them.
//   - patient_test.go: worlds with patient demands, which TestWorlds_Patient plays.
//   - exceptions_test.go: where an exception ends, with the nearest case that is still reported.
//   - owed_test.go, plants_test.go: the campaign, the worlds in testdata, and the planted bugs.
//
// To play other seeds, or one world with its log:
//
//	go test ./internal/tests/owed -run TestWorlds -owed.seed 1000 -owed.seeds 500
//	go test ./internal/tests/owed -run Saved -v -owed.world FILE
//
// With -v a campaign counts its excuses. A failure prints the smallest world that it found to break
// the same rule; commit that text to testdata. Shrinking can take minutes, and -owed.shrink 0 turns
// it off.
//
// The search for victims is greedy, so a campaign tolerates one world in 500 that misses a set of
// several victims.
package owed
