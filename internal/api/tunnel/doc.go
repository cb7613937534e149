// Package tunnel reaches the HTTP API of a slave that cannot be dialled, as behind NAT.
//
// A tunnel is a byte stream that the leading master relays. A client upgrades a request for [Path].
// The leader sends the slave a ticket on its control connection, and the slave dials back and
// upgrades a request for [DialBackPath]. The client's TLS session and credentials end at the slave,
// which checks them as on its own port.
//
// A framework that runs as a task has no certificate to serve with. It keeps a tunnel to the leader open,
// which checks the callers of its API and passes their requests on.
//
//   - framework.go: both ends of such a tunnel, and what may pass through it.
//   - router.go: when a client dials a slave, and when it uses a tunnel.
//   - broker.go: the master's side: tickets, and the wait for the slave.
//   - listener.go: the slave's side, and how many tunnels it serves.
//   - conn.go: upgrading a request; relaying, and how long a half-closed tunnel lives.
//
// # Limits for users
//
// A caller needs cluster.view, and must not be anonymous, a slave, or a task on the master's host.
// In a cluster without client certificates it also needs task.exec on every task. There may be 256
// open tunnels to a slave and 4,096 on a master; under a policy, a principal gets a quarter of
// each.
package tunnel
