// Package deploys tests deploys of a service with real builds on three replicas. TestDeploys in
// framework/launcher tries many more edits in virtual time. TestDeploys_Fields has a table of what each
// change of a type does to each kind of stored value, in a deploy and in its rollback.
// TestDeploys_MapDeadlineAndFinally takes those three through a deploy, a skip and a rollback.
// TestDeploys_KnownAnswers has workflows read a backlog of signals during an upgrade.
//
//	go test -tags integration ./internal/tests/deploys
//	go test ./framework/launcher -run 'TestDeploys$' -deploys.seed 100 -deploys.seeds 500
//
// There a seed generates a workflow and an edit of its code, both from internal/testutil/workflows.
// It then plays canaries, deploys, rollbacks, workers scaled to zero, takeovers, outages and
// retries. Steps write their effects to a ledger, and these rules hold:
//
//   - No workflow fails, and no clean-up runs, because of an edit that should have parked it.
//   - A step and its fallback never both take effect.
//   - After a rollback, each workflow ends by itself with the old code's result, unless it has
//     already run the edited statement.
//   - Every call ends, or a problem names its function.
//
// A failure prints the fewest statements and moves that it found to break the same rule.
//
// Every second seed defines a task.Workflow, plays each step as local or not, and runs the real
// worker. Every fourth also continues for three rounds.
//
// TestDeploys_Cures gives a workflow a defect, and deploys the correction. Every call must then
// succeed with at most the command that its problem prints, and no parked call may cut off a
// healthy one. TestDeploys_InlineAgreesWithTheCluster compares RunInline with the simulator.
package deploys
