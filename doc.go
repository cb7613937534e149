// Package meros is the front page of a library for building resource-scheduling clusters. With its
// packages, a Go program spreads work over many machines and shares them fairly between teams.
//
// A cluster has masters, slaves and frameworks. Slaves report their resources to the leading
// master, the master offers them to frameworks, frameworks decide what to run, and slaves run it
// in isolation. This is the two-level scheduling of Apache Mesos. Masters elect a leader and store
// their state with Raft, inside the same process, so there is no other system to run.
//
// Meros is not a container platform: it has no image registry, no overlay network and no database
// of desired state.
//
// # Where to start
//
//   - To run tasks, submit them to [github.com/meros-project/meros/framework/launcher], which
//     places and retries them.
//   - To write your own scheduler, implement three methods of
//     [github.com/meros-project/meros/framework], and test it in a simulated cluster with
//     [github.com/meros-project/meros/framework/frameworktest].
//   - To embed the cluster in your program, use [github.com/meros-project/meros/master] and
//     [github.com/meros-project/meros/slave].
//   - [github.com/meros-project/meros/offer] has the types that all of them share.
//
// The examples of each package run as tests, with real masters and slaves on loopback. The manual
// is in the docs directory of the repository.
package meros
