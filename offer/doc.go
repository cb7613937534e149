// Package offer has the types that a framework uses to receive offers, describe tasks and follow
// their status. Masters and slaves share them.
//
// Start with [Slave] and [Framework], the participants. A framework receives an [Offer], or asks for
// one with a [Demand], and answers with an [Operation] or a [Filter]. A [Task] runs, and its
// [Status] reports its [State] and a [Reason]. Amounts are in package offer/resource, in
// thousandths.
//
// Everything here is a plain value. Copy it freely, and treat the slices and maps of a received
// value as read-only.
package offer
