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
// # Differences from Mesos
//
//   - Each slave is tried with the roles that are below their guarantee and then immediately with
//     the others, instead of in two passes over all slaves. The headroom makes the result the same.
//   - A role that is below its guarantee for one resource also gets the other resources, as far as
//     headroom and limits allow, so that the offer is usable.
//   - Quotas may be set at every level. Resources that a role holds from its ancestors' reservations
//     count against its own quota.
//   - Under a limit, reserved resources are offered first, starting with the most refined. For each
//     resource name, allocation stops at the first entry that does not fit.
//   - A shared volume is counted once for each framework of a role, not once for the role.
//   - A slave's shared volumes are offered to one framework per run. Each framework gets them once,
//     until the slave's total, attributes or activity change, or resources on it are converted or
//     recovered.
//   - Expired filters and freed resources start a run. There is no allocation interval.
//
// # When a framework is skipped
//
// A client is a framework in one of its roles. It is skipped for a slave while any of these holds:
//
//   - The framework is inactive, or has suppressed the role.
//   - The slave is inactive or not on the whitelist. It then counts in the cluster's total, but not
//     as free or as headroom.
//   - The slave does not meet the role's constraints (offer.Constraint), which test its hostname,
//     attributes and domain. A change to any of the three clears the slave's filters.
//   - The slave is in another region.
//   - The slave has any scarce resource that the client has not requested. The GPUResources
//     capability requests GPUs in every role.
//   - The framework has [Config.MaxOutstanding] unanswered allotments. More resources of the same
//     slave, in the same run and role, join the existing allotment and do not count again.
//
// After reservations, capabilities, limits and headroom are applied, the allotment must contain one
// set of the minimum allocatable and one of the client's needs, if it has any ([Requested]). It must
// not be covered by a filter. Sets are compared with the sum of the scalars of each name, whatever
// their reservation; an empty set always matches. A run first tries the slaves whose free scalars,
// without shared volumes, can meet a need of an active client.
//
// # Offering part of a slave
//
// [Config.OfferShare] reduces an allotment, before limits and headroom are applied, to:
//
//   - all reserved and revocable entries and volumes;
//   - at most ceil(total*share/1000) of any other scalar, where total is the slave's unreserved
//     amount, with GPUs rounded up to whole ones;
//   - the lowest ceil(n*share/1000) values of any other ranges or set, where n is the slave's number
//     of unreserved values.
//
// If the result contains no set of the client's minimum, it is raised to the first set that the
// unreduced allotment contains: scalar by scalar in the set's order, entry by entry, and GPUs to
// whole ones. The same is then done for the client's needs. Limits, headroom, the minimum and
// filters are applied afterwards. Clients that already have part of the slave from this run come
// after all others, in their usual order, and anything more joins their allotment.
//
// # Quota validation
//
// A guarantee above the same role's limit is always refused. Without [RoleSet.Force], these rules
// also apply:
//
//   - A limit must not be below what the role consumes, including outstanding offers.
//   - For each name in the new or old guarantee, let promise(role) be the larger of the role's
//     guarantee and the sum of its children's promises. The children's sum must not exceed the
//     guarantee, at the changed role and at each ancestor that has a guarantee for the name.
//   - For each name in the new guarantee, the promises of all top-level roles must not exceed the
//     total of all slaves, active or not.
//
// # Maintenance
//
// A slave with planned maintenance ([SlaveUnavailable]) is still offered. Allocator.Inverse returns
// the active frameworks that have allotted or used resources there and have not had an inverse
// offer, with slaves and frameworks in the order in which they were added. A framework gets another
// when the window changes, when its refusal expires, or after it was inactive. Removing a slave
// clears its window.
//
// # Why nothing was offered
//
// [Hierarchical.Explain] simulates a run for one framework, in one role or all, on one slave or all.
// It names every obstacle and the smallest change that removes it. It needs no state of its own.
//
// # Cost
//
// A run examines only two dirty sets: slaves that changed or gained free resources, which are tried
// with every framework, and clients that may take more than before, which are tried with every slave
// that has free resources. Every other pair has been tried and would fail again.
//
// A slave or client becomes dirty through freed resources, an expired or cleared filter, a revive, a
// changed role, room under a limit, or new headroom. If reserved resources meet a guarantee in the
// middle of a run, the run continues with the clients that this admits. A decrease in free
// resources, room or headroom makes nothing dirty, with two exceptions. A slave from which resources
// were taken is tried with every client if a limit cut one of several entries of a name there, or if
// Config.OfferShare is set.
//
// A client that was suppressed is tried only with the slaves that changed meanwhile, and one that
// revives offers with the slaves whose filters that clears. A role whose limit leaves no room for
// the minimum offer of unreserved, non-revocable resources is skipped until it has room. A slave
// with less than the minimum offer is examined once.
//
// Shares are integers: floor(2^40 * allocated / total), times 1000 over the weight in thousandths,
// computed with 128 bits. Orders are lists of sorted blocks in which one entry moves at a time. They
// are rebuilt only in the first run after the cluster's total has changed.
//
// Resource values are interned: equal slaves share one value and its sums, and operations on two
// values are memoized. Unused values are collected periodically. The orders and all data that grows
// with slaves times frameworks (filters, cached refusals, allocations) are stored in pointer-free
// pages. A steady-state run allocates no memory, and an allotment of a whole slave shares the
// slave's immutable free value. In a large fleet, memory latency dominates, so a slave's hot data
// fits in two cache lines and slaves are prefetched in batches.
//
// # Determinism
//
// Decisions depend only on the events, their times and [Config.Seed], never on map order. With equal
// shares, the client with fewer allotments so far comes first, then the framework that was added
// earlier or the role with the lower name. A role's frameworks count as one child of it, named after
// it with the suffix "/.". A filter ends at the exact instant of its expiry.
//
// A run tries slaves in ascending order of mix64(Config.Seed, runs, seq), with ties broken by seq.
// Here seq numbers the slaves from 1 in the order in which they were added, and runs counts the
// earlier runs that made an allotment. The order of two slaves therefore does not depend on which
// others are tried.
//
// For each slave, the Random policy orders a role's children by floor(-log2(u) * 2^24 * 1000 /
// weight), where minusLog2 derives the logarithm from mix64(Config.Seed, runs, seq, child). Ties are
// broken as above, but without the number of allotments. For a framework, child is its position in
// the order of arrival, from 1; for a role, it is the 64-bit FNV-1a hash of its name. Weights are in
// thousandths, and are 1000 for a framework and for the child that stands for a role's frameworks.
//
// # Source files
//
// Who gets the next offer:
//
//   - order.go: the fair order: dominant shares, weights and ties.
//   - run.go: the allocation loop, which walks that order; roles below their guarantee go first.
//   - fair_share.go: the share that a role's weight entitles it to.
//   - past_use.go: how much past use counts towards a share.
//   - kept_room.go: room that is kept for a service counts towards its share.
//   - rank.go: custom orders.
//   - random.go: the Random policy.
//   - dirty.go: which slaves and clients the next run tries again.
//   - worklist.go: the order in which a run tries slaves.
//   - hierarchical.go: when the next run is due; dispatch of events.
//
// Quotas:
//
//   - quota.go: how an offer is cut to a role's limit, and to the headroom for others' guarantees.
//   - role.go: what counts as a role's consumption; how much headroom its guarantee holds back or
//     lends.
//   - validate.go: why a quota, or another event, is refused.
//
// Why a client is skipped:
//
//   - filter.go: which offers a decline filter covers; expired filters are dropped.
//   - framework.go: suppress and revive; a revive, a deactivation or leaving a role clears filters.
//   - outstanding.go: how many unanswered offers a framework may hold.
//   - constraint.go: which slaves a role's placement constraints exclude.
//   - whitelist.go: which slaves the whitelist excludes.
//   - request.go: who is offered slaves with GPUs or other scarce resources; a client's needs.
//   - kind.go: when resources are too few to offer (the minimum allocatable); scalar vectors.
//
// Resources and demands:
//
//   - slave.go: what is free on a slave that is added, changed, overcommitted or removed; a new
//     hostname, attribute or domain clears its filters.
//   - accounting.go: who holds which resources; recovering and converting them; a decline gets
//     its filter here.
//   - offer_share.go: how much of a slave one offer may hold.
//   - maintenance.go: who gets an inverse offer, and when again.
//   - queue.go: the order of frameworks with demands.
//   - planning.go: what the planner asks: a role's fair share, and its room under quotas.
//   - explain*.go: why nothing was offered.
//
// Files without rules:
//
//   - allocator.go: the interface and its events.
//   - config.go: Config, its defaults and the allocator's state.
//   - hash.go: deterministic draws.
//   - intern.go: shared copies of resource values.
//   - slab.go: pointer-free storage.
//   - describe.go: the state as tables.
//   - check*.go: the invariants.
//
// Decided elsewhere:
//
//   - How long a decline filter lasts: the framework says, and offer/filter.go has the default and
//     the maximum. internal/core/mastercore/offer.go applies a minimum.
//   - When an offer times out or is rescinded: offer.go and contention.go in internal/core/mastercore.
//   - How long roles with a quota get no offers after an election:
//     internal/core/mastercore/quota_hold.go.
//   - Backfill, and which tasks are preempted: internal/core/planner.
package allocator
