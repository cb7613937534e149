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
// with it; see change_log.go. The package needs Linux, root and the nft program.
//
// # While no master leads
//
// If an instance of a service exits while no master leads, its replacement waits for a leader. The
// instance's own slave stops sending connections to the instance at once, so requests there fail
// for under 1 s. Other slaves stop when their connections are refused, so requests elsewhere fail
// for under 2 s.
//
// # Changes of the host
//
// With service names on, the slave repairs its own settings after nft flush ruleset or a change of
// /etc/resolv.conf.
//
// # Peers and conflicts over ports
//
// From a slave's restart until it reaches a master, _peers there lists only available instances.
//
// Marathon refuses a service port that another of its apps has. If two frameworks ask for one port,
// the first keeps it and meros services shows the conflict. Resolve it at once, because the port
// passes to the second service whenever the first has no task. After a failover, the masters
// remember the holders of up to 500 such ports. If a program on a slave's host has the port, that
// slave logs an error and leaves the port alone.
//
// On the host's network, a task can listen on another task's port and get its traffic. A slave with
// the isolator ports looks for that each second. It removes the port's owner from discovery, and
// reports the problem port-taken. With --ports-enforce it also kills the offender within 30 s, if
// the port is TCP. A program of the host on a task's port is not reported, because the task may
// have started it. The ports of a task on the bridge cannot be taken.
//
// Under serf.meros, a node's name hides a role of the same name, and both hide an app such as
// /serf/orders.
package services
