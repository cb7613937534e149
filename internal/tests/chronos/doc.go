// Package chronos has no code of its own: its test runs the real framework/chronos in simulated clusters, with the jobs and faults of the published
// analysis of Chronos (random halves that do not hear each other, dead masters, slaves and schedulers, and a last healing), and lets
// internal/testutil/cronjudge judge what was recorded. One seed in three keeps the cron's state in a file, one in the masters' log, and one there for two instances
// that stand by for each other, of which the one that leads is killed, stopped or cut off. In one seed in four, another
// framework answers no offer.
//
// The tests named TestFullCluster play jobs without an epsilon on a cluster that is too small for them,
// through failovers and restores.
//
//	go test ./internal/tests/chronos -seed 1 -seeds 100    # a campaign: 15 minutes of virtual time for each seed
//	go test ./internal/tests/chronos -meros.seed=7         # one seed; if it fails, with its history
//	go test ./internal/tests/chronos -kind pair -seeds 100 # only worlds in which two instances stand by for each other
package chronos
