// Package pool lets a cluster add and remove slaves as its queue grows and shrinks (autoscaling).
//
// A [Pool] says which machines may be added, and a [Provider] makes them. Give every master the same
// providers in master.Config.Providers, and store a pool with Master.SetPool, Client.SetPool or the
// command meros pool. The leading master then adds the cheapest machines for the demands that would
// not start before a machine has booted, and removes machines that have been idle.
//
// docs/pools.md is the manual.
package pool
