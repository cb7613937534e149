package marathoncore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// An instance with a lease keeps its place in the app's count until it has certainly ended. If its
// slave is cut off, the master reports that end when the lease is over.

func (i *instance) leased() bool { return i.def().LeaseSeconds > 0 }

// awaitLease takes the place of the unreachable strategy. A master that does not know the slave
// reports no end, but renews no lease either, so the lease is then counted here.
func (c *Core) awaitLease(i *instance) {
	if i.state != offer.Unknown || c.disconnected {
		c.stopTimer(i.unreachableTimer)
		i.unreachableTimer = nil
		return
	}
	if i.unreachableTimer != nil {
		return
	}
	lease := seconds(i.def().LeaseSeconds)
	i.unreachableTimer = c.setTimer(c.now.Add(lease+offercheck.LeaseMargin(lease)), func() {
		i.unreachableTimer = nil
		c.expunge(i)
	})
}

// stopLeaseCountdowns follows a change of the connection, during which a slave may have returned
// and renewed its leases unseen. Reconciliation starts the countdowns again.
func (c *Core) stopLeaseCountdowns() {
	for _, i := range c.instances { // map order does not affect the result
		if i.leased() && i.state == offer.Unknown {
			c.stopTimer(i.unreachableTimer)
			i.unreachableTimer = nil
		}
	}
}

// awaitUnknownLeases reports whether an app must not start instances yet. After a restore, one that the
// store does not know may hold a lease: on a slave that is cut off, or while it is being killed.
func (c *Core) awaitUnknownLeases(a *app) bool {
	c.stopTimer(a.leaseTimer)
	a.leaseTimer = nil
	lease := seconds(a.want.def.LeaseSeconds)
	if lease == 0 || c.restoredAt.IsZero() {
		return false
	}
	killed := recovery.SlaveReturn + survivorReview + offer.DefaultStopDelay + longestGrace(a.want.def)
	until := c.restoredAt.Add(killed + lease + offercheck.LeaseMargin(lease))
	if until.After(c.now) {
		a.leaseTimer = c.setTimer(until, func() {
			a.leaseTimer = nil
			c.markDirty(a)
		})
	}
	return a.leaseTimer != nil
}

// anyAppAwaitsLeases reports whether awaitUnknownLeases holds an app back. The restore must not be stored
// as over until then, or the next leader would not wait.
func (c *Core) anyAppAwaitsLeases() bool {
	return slices.ContainsFunc(c.apps.Values(), func(a *app) bool { return a.leaseTimer != nil })
}

func longestGrace(def *spec.App) (longest time.Duration) {
	for _, t := range def.FinishedTasks() {
		longest = max(longest, t.Kill.Duration())
	}
	return longest
}

func (a *app) hasLeases() bool {
	return slices.ContainsFunc(a.versions, func(v *version) bool { return v.users > 0 && v.def.LeaseSeconds > 0 })
}

// endingLeases counts the instances with a lease that were killed, and may still run.
func (a *app) endingLeases() int {
	if a.count(terminating, 0) == 0 || !a.hasLeases() {
		return 0
	}
	return len(a.instancesWhere(func(i *instance) bool { return i.terminating && i.leased() }))
}

// leaseWait says which lease keeps an instance from being replaced, or returns "".
func (a *app) leaseWait() string {
	if a.leaseTimer != nil {
		return "it waits for the leases from before the restore to end"
	}
	if !a.hasLeases() {
		return ""
	}
	lost := a.instancesWhere(func(i *instance) bool { return i.leased() && unreachable(i.state) })
	if len(lost) == 0 {
		return ""
	}
	return fmt.Sprintf("slave %s is unreachable, and its instance is replaced when the lease of %d s is over",
		lost[0].at.Hostname, lost[0].def().LeaseSeconds)
}
