// Package services is a slave's side of service discovery. It keeps a copy of the endpoints that
// the master sends, answers DNS from it, and has nftables balance connections over it.
//
// Each name gets a virtual IP from a subnet that is private to the slave. The subnet's first
// address is the resolver of tasks. It is the address of an empty bridge device, which gives the
// subnet a route. One nftables table rewrites the destination of each new connection to a virtual
// IP or a service port, so open connections do not depend on the slave's process.
// Instances that have ended or do not answer are left out without a master; see outlier.go.
//
// A Filter keeps private services private, in tables of its own; see filter_rules.go and
// filter_load.go.
//
// The copy is also written to disk, so that a slave that restarts while no master leads carries on
// with it; see change_log.go. A Directory is that copy alone, which task.Dial and Node.Dial use.
// The rest of the package needs Linux, root and the nft program.
//
// # Rarer cases
//
// If an instance exits while no master leads, its own slave stops sending connections to it at
// once. Other slaves stop within 2 s, when their connections are refused.
//
// From a slave's restart until it reaches a master, _peers there lists only available instances.
//
// If a program on the host has a service port, the slave logs an error and leaves the port alone.
//
// Under serf.meros, a node's name hides a role of the same name, and both hide an app such as
// /serf/orders.
package services
