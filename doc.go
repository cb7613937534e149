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
// Under root, if Config.Dir is empty and its mode is 0700, Meros changes the mode to 0711. If the
// user "nobody" still cannot get through, Meros reports the problem "slave-dir-closed".
//
// Without TLS, a node's slave and frameworks are only in "group:local". Master.SetPolicy refuses a
// policy that would bar them, such as access.Initial().
//
// # Adding masters
//
// To add a master to a cluster without the built-in certificate authority, set Config.Raft.Join,
// and call Master().AddMember on the leader.
//
// # When a framework fails
//
// A worker stops with REASON_FORBIDDEN if its principal may not serve its controller's kind. While
// every instance of a framework is down, its tasks and store are kept for
// Framework.FailoverTimeout.
//
// A node with a master restarts a framework that the masters refuse, or whose store is full or
// cannot be decoded. It waits 1 s, doubling up to a minute. If a bundled framework cannot decode
// its store, the node also answers 503 at /ready.
//
// Meanwhile the node logs the error, answers 503 under "/service/NAME/", and lists the problem
// "framework-failed". The problem ends when the framework has run for 30 s. If your own Func adds
// to an error of the library, wrap it with "%w".
//
// The failing "/ready" halts a rolling deploy of a release that cannot read the store, once an
// instance of that release has tried to lead. The node is ready again when its instance has led for
// 30 s, after a teardown, or after a restart.
//
// # Callbacks and warnings
//
// If a callback calls t.Fatal or runtime.Goexit, Run returns an error that names the callback. The
// node may not notice such a call on your own goroutine or in an HTTP handler. A panic on your own
// goroutine ends the program. A scheduler that blocks for 30 s causes a warning and the problem
// "scheduler-blocked".
//
// A slave or framework that no master has accepted after 10 s logs its last error once, and keeps
// trying. Without a Logger, this warning goes to slog.Default(), as does that of a master that
// knows no leader. A call that has waited 10 s for store.Bind, or for its controller to start,
// always warns there.
//
// Meros warns of an amount or a duration that seems to lack its unit, such as 0.256 MiB or
// 30 ns. It checks configurations, operator calls, Marathon's apps, and a task's memory, time limit
// and grace. Without a Logger, these warnings go to slog.Default(); Marathon returns an app's as
// Warnings.
//
// # What an import brings
//
// The library does not exit, print or handle signals. The exception is slave.Supervise, which takes
// over the helper processes that a slave starts. From the environment the library reads PATH,
// TMPDIR, HOME and GOMEMLIMIT, and inside a task the slave's "MEROS_*" and "MESOS_*" variables.
//
// The root package links Raft, the master, the slave and the console. The console can be left out.
// Marathon and Chronos are linked only if you import them.
//
// Keep "github.com/hashicorp/raft" at the version that Meros' "go.mod" requires. With another
// version, a master logs a warning and turns off two features that rely on undocumented behaviour.
// Without the first, commits wait for two disk flushes in a row. Without the second, a master that
// was down must catch up before it can vote for a newly joined master.
//
// Keep "github.com/hashicorp/raft-boltdb/v2" at v2.3.0: v2.3.1 does not compile with the go-metrics
// that this Raft needs. If another dependency raises the version, pin the version with a "replace"
// directive.
//
// Importing Meros links Prometheus' client, which fills its default registry with the Go and
// process collectors and imports "expvar". Package "expvar" adds "/debug/vars", with your command
// line, to http.DefaultServeMux, so serve a mux of your own. Meros' protobuf types register only
// below "meros.internal".
//
// # Wrong clocks
//
// Above 2,800 revocations, the oldest expired revocations are deleted by the date alone. Running
// time is saved at least hourly, so a restart can delay deletions by an hour. Setting a clock back
// can delay a deletion by as long as the record is normally kept.
//
// A running task's age is measured from its host's boot, so restarting the slave does not reset the
// task's time limit. The limit is not enforced while the slave is down.
//
// Chronos and the launcher's periodic jobs never run a due time twice. If a clock jumps ahead and
// is later set back by more than 30 s, the skipped due times still run. Each schedule remembers up
// to four skipped periods.
//
// Catch-up runs are not repeated either. While a clock is behind, a schedule skips the due times
// that have already run. Times before the schedule's creation are not skipped.
//
// With the built-in CA, a node keeps its previous certificate, and presents whichever of the two is
// valid by its clock. If a master's newest certificate is not valid, the master signs another,
// unless its clock is outside the CA's own validity. While two nodes' clocks differ by over 5
// minutes, the nodes may refuse each other's new certificates.
package meros
