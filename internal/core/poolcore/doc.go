// Package poolcore decides which machines pools add and remove. It is deterministic: [Core.Step] takes
// one event and returns effects, which the shell performs in order. If a [Save] fails, the shell
// performs nothing after it, and makes a new Core from the registry.
//
// A machine is creating, booting, running, removing and then deleting. Each of these is stored before
// anything follows from it, so a new leader repeats the calls of the last, and a deposed one can begin
// none. Only removing can be taken back.
//
//   - core.go: events, effects, and an operator's changes.
//   - store.go: the stored format, and how a restore is noticed.
//   - grow.go: which machines are added for which demands.
//   - choice.go: which types may serve a demand, and which of them are cheapest.
//   - order.go: machines that are of use only together, and the wait after some were refused.
//   - guarantee.go: machines that are added and kept for the guarantees of other roles.
//   - minimum.go: filling the minimum, and making way in it for work.
//   - unserved.go: the problems about demands that get no machines.
//   - size.go: what a machine that does not exist yet is expected to have.
//   - surplus.go: machines beyond a limit that was lowered.
//   - spare.go: machines that are added ahead of work, and how long idle ones stay.
//   - machine.go: when a machine has booted, has failed to, is idle and is removed.
//   - provider.go: calls of the provider, their backoff, and what a listing proves.
//   - report.go: statuses, problems and dry runs.
//
// The scenarios are in internal/sim/cloud.
package poolcore
