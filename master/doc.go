// Package master runs a Meros master inside a Go program. The elected master registers slaves,
// shares their resources among frameworks through offers and demands, and forwards task status
// updates. The other masters redirect clients to it.
//
//	m, err := master.New(master.Config{Election: election.Standalone(), Listen: "127.0.0.1:5050"})
//	err = m.Run(ctx)
//
// For high availability, run three or five masters with an Elector from election/raft or
// election/zookeeper. To run a master, a slave and frameworks together, use the root package meros.
//
// # Operating a cluster
//
// Call methods such as [Master.Drain], [Master.SetQuota] and [Master.Explain] on the leader.
// [Master.Handler] serves the HTTP API, and package master/client calls it from another process.
// [Master.Save] writes a backup.
//
// # Source guide
//
// The leader runs the state machine of internal/mastercore in a loop, and passes it every message
// from slaves and frameworks. Read master.go (goroutines), leadership.go (one leader epoch),
// effects.go (the state machine's output), propose.go (registry writes), conns.go (connections) and
// fsm.go (applying the log), in that order.
package master
