// Package master runs a Meros master inside a Go program. The elected master registers slaves,
// shares their resources among frameworks through offers and demands, and forwards task status
// updates. The other masters redirect clients to it.
//
//	elector := election.Standalone(election.InDir("data/master"))
//	m, err := master.New(master.Config{Election: elector, Listen: "127.0.0.1:5050", Logger: slog.Default()})
//	...
//	err = m.Run(ctx)
//
// Without a directory each start founds a new cluster, which the slaves of the last one do not join.
// Other goroutines can wait with [Master.AwaitLeadership], and then read [Master.Addr].
//
// For high availability, run three or five masters with an Elector from election/raft or
// election/zookeeper. To run a master, a slave and frameworks together, use the root package meros.
//
// # Operating a cluster
//
// Call methods such as [Master.Drain], [Master.SetQuota] and [Master.Explain] on the leader.
// [Master.Handler] serves the HTTP API, and package master/client calls it from another process.
// [Config.Backups] has the leader write backups, and package master/backup reads them.
//
// # Stalled disks and slow subscribers
//
// A master whose disk stays stalled exits after --disk-stall-timeout, 10 minutes. An I/O error ends
// the master at once. A sole master keeps its leader epoch through a stall.
//
// Subscribers never slow the cluster. The master's event streams and a controller's watchers skip
// the states that a slow reader has missed. Marathon's /v2/events closes for a reader that is
// 10,000 events behind. Ask for fewer events with event_type, and read the state again after
// reconnecting.
//
// # Pruning slaves
//
// The masters prune an unreachable slave by dropping it from their lists. The slave may still
// return with its tasks. Pruning comes after 14 days (--prune-age), or after an hour for an
// ephemeral slave that is not drained and is known to have no reservations (--ephemeral-prune-age).
// Slaves with volumes and machines of a pool are never pruned. Pruning may be 15 minutes late, and
// waits until the leases of the slave's tasks have expired.
package master
