// Package service defines how a framework runs on the nodes of a cluster. A [Func] is registered
// with meros.Node.Register on every node. One instance leads, the others stand by, and all of them
// share a store in the masters' replicated log.
//
// [Scheduler] turns a [framework.Scheduler] into a Func. The launcher, Marathon and Chronos provide
// their own.
//
// # Frameworks that run as tasks
//
// The leading master serves at most 1,024 instances and 1,024 calls at once, with bodies of up to 4
// MiB. The cap "streams" applies to both counts.
//
// An app's author must have the right to use the framework's principal at each change of the app.
// The launching framework's right and the principal's own rights are checked at the launch, and for
// each certificate. The principal may not have the name of a built-in group or service. A slave
// gets a certificate only if it is registered and runs the task.
package service

import (
	"cmp"
	"context"
	"net/http"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer/access"
)

// An Env is what a node gives to one run of a framework.
type Env struct {
	// Framework is ready for [framework.Run]: it has the registered name, the masters, TLS, a logger,
	// StandBy, offer.NoFailoverTimeout, and the WebURL at which Handle serves. A Func may change
	// other fields, such as Roles; see Merge.
	Framework framework.Config
	// Store is the framework's store in the cluster. It is not yet bound to a session; see [store.Bind].
	Store store.Store
	// Handle serves h at Framework.WebURL until the Func returns. Paths reach h without the URL's
	// prefix. A standby instance can forward requests to the leading one with web.Relay.
	Handle func(h http.Handler)
	// Address is the node's advertised host:port.
	Address string
	// Auditor writes the node's audit log; nil if it has none.
	Auditor access.Auditor
}

// Merge returns Framework with those fields of own that describe the framework and not its
// connection: Roles, Suppressed, StoresAttempts, FailoverTimeout, User, Hostname, Labels,
// NoCheckpoint, Capabilities, MinAllocatable and Constraints. Zero fields of own are ignored.
func (e Env) Merge(own framework.Config) framework.Config {
	f := e.Framework
	if own.Roles != nil {
		f.Roles = own.Roles
	}
	if own.Suppressed != nil {
		f.Suppressed = own.Suppressed
	}
	if own.Labels != nil {
		f.Labels = own.Labels
	}
	if own.MinAllocatable != nil {
		f.MinAllocatable = own.MinAllocatable
	}
	if own.Constraints != nil {
		f.Constraints = own.Constraints
	}
	f.User, f.Hostname = cmp.Or(own.User, f.User), cmp.Or(own.Hostname, f.Hostname)
	f.FailoverTimeout, f.Capabilities = cmp.Or(own.FailoverTimeout, f.FailoverTimeout), cmp.Or(own.Capabilities, f.Capabilities)
	f.NoCheckpoint = f.NoCheckpoint || own.NoCheckpoint
	f.StoresAttempts = f.StoresAttempts || own.StoresAttempts
	return f
}

// A Func runs one instance of a framework until ctx ends. If it returns because another instance
// has taken over (offer.ReasonFrameworkConflict or [store.ErrFenced]), the node calls it again with
// a new Env. Nil ends the framework on this node only. The program's own errors stop the node.
//
// A node with a master outlasts the errors that the cluster causes, if the Func returns or wraps them.
// After a refusal by the policy, or with a full or unreadable store, it calls the Func again after 1 s,
// doubling up to a minute. After a teardown, only a restart of the node does.
type Func func(ctx context.Context, env Env) error

// Scheduler returns a Func that runs the scheduler which create returns. It calls create for each
// session, so a scheduler never carries state from before it was replaced. The scheduler binds
// Env.Store in its Subscribed method, with [store.Bind].
//
// The session uses the node's Env.Framework, of which create gets only a copy. To set roles or other
// fields, register a Func that passes [Env.Merge] to [framework.Run] instead.
func Scheduler(create func(env Env) (framework.Scheduler, error)) Func {
	return func(ctx context.Context, env Env) error {
		s, err := create(env)
		if err != nil {
			return err
		}
		return framework.Run(ctx, env.Framework, s)
	}
}

// RestartOnPanic returns a Func that calls run again after a panic in a handler, or after a handler has
// returned the error of an invalid call to its session. Either would otherwise stop the node.
// See [framework.RestartOnPanic] for the delays and the problem that is reported.
func RestartOnPanic(run Func) Func {
	return func(ctx context.Context, env Env) error {
		return framework.RestartOnPanic(ctx, env.Framework.Logger, func(ctx context.Context) error {
			err := run(ctx, env)
			env.Store = store.InCluster() // without the old scheduler's watches
			return err
		})
	}
}
