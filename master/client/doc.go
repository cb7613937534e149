// Package client reads and changes a running cluster from a Go program: its slaves, frameworks,
// tasks, roles and events; quotas, drains and kills; and the output of tasks and commands run
// inside them. The meros command is built on it.
//
// A Client is given one or more masters. It finds the leader, follows it across failovers, and
// authenticates with a client certificate, a bearer token, or both.
//
// # Errors
//
// A request that the cluster rejects returns an [*Error]. [ErrNoLeader] means that no leader was
// elected in time, and a [*SecurityError] that the TLS settings of the two sides do not fit. After
// a network error or a timeout, a change may or may not have been made. All changes that have a
// method here are safe to repeat.
//
// # Other routes
//
// [Client.Do] and [Client.Stream] call any route of the leader. [Client.Node] and [Client.Service]
// use the same credentials for one slave or master, and for Marathon or Chronos.
package client
