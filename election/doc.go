// Package election elects the leading master and keeps the replicated log that only the leader may
// append to.
//
// Every master runs an [Elector]. Slaves and frameworks find the leader with a [Detector]. One
// period of leadership is a [Term]; its number, the reign, is a leader epoch that only rises.
//
// A meros.Node sets these up by itself. Import this package to assemble a master by hand, or to
// choose another elector; see docs/embedding.md.
//
// # Implementations
//
//   - [Standalone], in this package, is for a cluster with one master.
//   - election/raft is the default for three or five masters.
//   - election/zookeeper keeps the election and the log on a ZooKeeper ensemble.
//   - election/discovery finds masters by gossip.
//
// election/electiontest checks that an elector of your own keeps the contract. It may also implement
// [Membership], [NonVoters], [Replacer], [Transferer], [Restorable], [ReadinessReporter],
// [ProblemReporter] and [SnapshotLimiter], which the master uses if they are there.
//
// # Stored data
//
// An elector keeps its files in a data directory, which [OpenFolder] locks and ties to one cluster
// and node. Each of the electors above checksums an entry from its proposal until it is applied,
// and verifies its files when it starts. Run returns an error that wraps [ErrDamaged] and names the
// file instead of applying damaged data. [VerifyStandalone], raft.Verify and zookeeper.Verify check
// a directory without changing it.
package election
