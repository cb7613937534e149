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
// docs/reference/nodes.md has the limits.
package tunnel
