// Package meros embeds a resource-scheduling cluster in a Go program. With it, a program spreads
// work over many machines and shares them fairly between teams.
//
// A cluster has masters, slaves and frameworks. Slaves report their resources to the leading
// master, the master offers them to frameworks, frameworks decide what to run, and slaves run it
// in isolation. This is the two-level scheduling of Apache Mesos. Masters elect a leader and store
// their state with Raft, inside the same process, so there is no other system to run.
//
// Meros is not a container platform: it has no image registry and no overlay network.
//
// # Nodes
//
// A [Node] is a master, a slave or both, together with the program's own frameworks:
//
//	node, err := meros.New(meros.Config{Dir: dir, Listen: address, Masters: peers, Credentials: creds})
//	err = node.Register("jobs", jobs.Serve) // leads on one node, stands by on the others
//	mux.Handle("/cluster/", node.Handler()) // the API and the console
//	err = node.Run(ctx)
//
// The zero [Config] is a cluster of one node.
//
// # Where to go next
//
//   - To run Go functions, use [github.com/meros-project/meros/framework/task]. To run any task,
//     submit it to [github.com/meros-project/meros/framework/launcher], which places and retries it.
//   - To keep services running or to run jobs on a schedule, register
//     [github.com/meros-project/meros/framework/marathon] or
//     [github.com/meros-project/meros/framework/chronos].
//   - To manage your own kind of object, such as a database, write one Reconcile function for
//     [github.com/meros-project/meros/framework/controller].
//   - To decide on each offer yourself, implement three methods of
//     [github.com/meros-project/meros/framework], and register it with
//     [github.com/meros-project/meros/framework/service].
//   - Test in a simulated cluster with [github.com/meros-project/meros/framework/frameworktest], and
//     in a real one with [github.com/meros-project/meros/framework/clustertest].
//   - Set [Config.Backups]. [Restore] then brings back a cluster that has lost all its masters, and
//     [Copy] makes one for staging.
//   - To link less, use [github.com/meros-project/meros/master] or
//     [github.com/meros-project/meros/slave] without this package.
//   - [github.com/meros-project/meros/offer] has the types that all of them share.
//
// The manual is in the docs directory of the repository; start with docs/tutorial.md.
//
// # Directories and policies
//
// Under root, if Config.Dir is empty and its mode is 0700, Meros changes the mode to 0711.
//
// Without TLS, a node's slave and frameworks are only in "group:local". Master.SetPolicy refuses a
// policy that would bar them, such as access.Initial().
//
// # When a framework fails
//
// While a failed framework waits for its restart, its node answers 503 under /service/NAME/. The
// problem "framework-failed" ends when the framework has run for 30 s. If your service.Func adds to
// an error of the library, wrap the error with %w.
//
// If a bundled framework cannot decode its store, the node also answers 503 at /ready. This halts a
// rolling deploy of a release that cannot read the store, once an instance of that release has
// tried to lead. The node is ready again when its instance has led for 30 s, after a teardown, or
// after a restart.
//
// # What an import brings
//
// From the environment the library reads PATH, TMPDIR, HOME and GOMEMLIMIT, and inside a task the
// slave's "MEROS_*" and "MESOS_*" variables.
//
// The root package links Raft, the master, the slave and the console. Marathon and Chronos are
// linked only if you import them. Meros also links Prometheus' client, which fills its default
// registry with the Go and process collectors. Meros' protobuf types register only below
// "meros.internal".
//
// Version 2.3.1 of github.com/hashicorp/raft-boltdb/v2 does not compile with the go-metrics that
// Raft needs. If another dependency asks for that version, pin v2.3.0 with a replace directive.
//
// # Wrong clocks
//
// Records expire by running time, which is saved at least hourly, so a restart can delay their
// deletion by an hour. Setting a clock back can delay a deletion by as long as the record is
// normally kept.
//
// A running task's age is measured from its host's boot, so restarting the slave does not reset the
// task's time limit. The limit is not enforced while the slave is down.
//
// If a clock jumps ahead and is later set back by more than 30 s, Chronos and periodic jobs still
// run the due times that the jump skipped. Each schedule remembers up to four skipped periods.
//
// With the built-in CA, a node keeps its previous certificate, and presents whichever of the two is
// valid by its clock. If a master's newest certificate is not valid, the master signs another,
// unless its clock is outside the CA's own validity.
package meros
