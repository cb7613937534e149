// Package core documents the fields of [Config], and of the types for which package framework/launcher
// has aliases: [Task], [Group], [Retry], [Unreachable], [Volume], [Constraint], [Operator], [Policy],
// [Limit], [Array], [Process], [Outcome], [Kind], [Placed], [Waiting], [Considered], [Avoided], [Saved]
// and [Progress]. These are supported: read about them here, and name them as launcher.Task and so on.
//
// The rest is an implementation detail; use package framework/launcher instead. It keeps compiling,
// but is not supported.
//
// The package makes the launcher's decisions: what waits, where it is launched, and what follows
// when it ends.
//
// A Core is a deterministic state machine that changes only in Step. It has no clock, I/O or
// goroutine: time is an argument, and package launcher performs the effects in order.
package core
