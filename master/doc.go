// Package master runs a Meros master inside a Go program. The elected master registers slaves,
// shares their resources among frameworks through offers and demands, and forwards task status
// updates. The other masters forward requests to it, or redirect clients.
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
package master
