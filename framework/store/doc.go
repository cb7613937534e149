// Package store keeps a framework's own state across restarts: a few megabytes of keys and values,
// such as its jobs and the task that runs each. Keep history and logs in files instead.
//
//	s, err := store.Open("/var/lib/mine/state.db")
//	entry, err := store.Get(ctx, s, "jobs/nightly")
//	_, err = store.Put(ctx, s, "jobs/nightly", value, store.At(entry.Revision)) // a *store.Conflict if the key has changed
//
// # Kinds of store
//
// There is one interface, [Store], with three implementations: [Open] keeps the state in a file,
// [InCluster] in the masters' replicated log, and [Memory] only in memory, for tests. A program that
// accepts any Store calls [Bind] in its Subscribed handler. Package storetest has the tests that
// every Store must pass.
//
// # Blocking and non-blocking calls
//
// The methods of a Store never block, so a scheduler can call them from its handlers, also in a
// simulated cluster. [Get], [Put], [Delete] and [All] wait for the result.
//
// # Damaged files
//
// A store file has a checksum for each entry and one for its whole content. [Open] yields exactly
// what was last committed, or an error that wraps [ErrDamaged]. [Verify] checks a file without
// changing it.
package store
