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
//
// # Leases
//
// A task with a lease is killed on its own host when that host has been out of touch with a leading
// master for the lease. Its framework can then start a replacement without ever having two.
//
//   - The slave asks for a renewal four times in the shortest lease of its tasks. The master answers
//     only after a write to the replicated log, so a deposed master cannot renew.
//   - A renewal counts from when the slave asked, so a slow answer only shortens it.
//   - The task's supervisor, a separate process, enforces the deadline, even if the slave is paused
//     or dead or the task has not started. It uses CLOCK_BOOTTIME, which cannot be set back and
//     keeps running while the host is suspended.
//   - A slave that restarts in time renews, and its tasks keep running. A task is not started unless
//     its first renewal arrives on the connection that brought its launch.
//   - The task ends as TASK_GONE with ReasonLeaseExpired, or as TASK_DROPPED if it provably never
//     started.
//
// The master does not wait for the slave's report. After the lease, a tenth more and one second
// without a renewal, it confirms that it still leads and sends TASK_GONE with ReasonLeaseExpired,
// so the framework needs no clock. Until then the task keeps its last state, or is
// TASK_UNREACHABLE. A new leader counts from its election. Until the slaves are back it answers for
// the tasks that are reconciled with their lease, which sessions do automatically. The slave's
// later reports are withheld from the framework, but may reach it through a later leader; the first
// terminal status counts.
//
// A lease does not cover a host that is frozen and resumed, such as a virtual machine's snapshot,
// whose tasks run until their supervisors are scheduled. Nor does it cover supervisors that are
// stopped, or killed with their slave, or work that the task started elsewhere. Use fencing tokens
// where that matters. Tasks of custom executors cannot have a lease, because they share a container.
package offer
