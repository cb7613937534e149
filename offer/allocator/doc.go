// Package allocator lets you configure, extend or replace the way a master shares resources among
// frameworks. Pass a [Config] as master.Config.Allocation, set [Config.Order] for your own order of
// roles and frameworks, or return your own [Allocator] from master.Config.NewAllocator.
//
// An Allocator takes events and returns allotments (future offers); the time is an argument.
// [Hierarchical] implements it with dominant resource fairness (Ghodsi et al., NSDI 2011) over a
// tree of roles, or with a weighted random order ([Config.Policy]). At every level of the tree the
// child with the lowest weighted dominant share comes first, and within a role the framework with
// the lowest share. All free resources of a slave go to the first framework in that order that can
// use them.
//
// Reservations keep resources for a role and its descendants. A quota limit caps what a role may
// hold. A quota guarantee holds back unreserved resources (the headroom) for a role that is below
// it.
//
// # Demands and custom orders
//
// [Planning] is the optional interface that a master needs for demands; Hierarchical implements it.
// Config.Order replaces the order of roles and frameworks, for both plain offers and demands, and
// changes nothing else.
//
// RULES.md has the exact rules for offers and quotas.
package allocator
