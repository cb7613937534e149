// Package framework lets a Go program schedule work on a Meros cluster. The program receives
// offers of resources, launches tasks on them, and gets each task's status updates.
//
// Most programs need less. Package framework/launcher places and retries the tasks that you submit.
// Package framework/controller makes a whole framework, with storage, failover and an API, out of a
// type and one Reconcile function.
//
// Implement [Scheduler], fill in a [Config], and call [Run]:
//
//	err := framework.Run(ctx, framework.Config{Name: "hello", Masters: []string{"10.0.0.1:5050"}}, scheduler)
//
// [Funcs] makes a Scheduler out of functions; embed it in a struct to add methods. A Scheduler
// gets more events if it also implements [Rescinder], [DemandReceiver], [OperationReceiver],
// [FailureReceiver], [MessageReceiver], [Disconnecter] or [ErrorReceiver].
//
// # Asking for resources
//
// By default a framework gets plain offers: whatever is free, at its fair turn. It can also say
// what it is waiting for, with [Session.Declare]. The master then queues the demand, reserves room
// for it if it does not fit, and answers with grants: offers that are cut to fit and carry the
// demand's ID. Large tasks, gangs and preemption need demands on a busy cluster. A scheduler that
// relies on demands alone suppresses its roles, after checking [Session.SupportsDemands].
// docs/sharing.md describes how the cluster is shared.
//
// # Failover
//
// The session finds the leading master and subscribes. After a lost connection it subscribes again
// under the same ID, sends its demands again, and asks for the state of all its tasks
// (reconciliation). It acknowledges a status when the handler returns nil. A new session gets offers
// only once it has heard of its tasks; see [Config].StoresAttempts.
//
// To survive its own death, a program must persist its tasks and the ID that it learns in
// Subscribed ([Session.ID], for Config.ID). With [Config].StandBy it need not keep the ID and can
// run on several machines: one instance leads, and another takes over when the leader is gone.
// Package framework/store persists the remaining state. A store in the cluster can be read only after
// subscribing, so answer statuses with [ErrHeld] until it is loaded; the launcher does that for you.
//
// docs/schedulers.md is the manual. It also covers health checks, restored clusters, and tests with
// package framework/frameworktest, which need [Session.Now] and [Session.After] in place of the clock.
package framework
