package mastercore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// forOneDemand reports whether all offers are grants for the same demand.
func forOneDemand(list []*outstanding) bool {
	return !slices.ContainsFunc(list, func(o *outstanding) bool { return o.grant == nil || !o.grant.SameDemand(list[0].grant.Grant) })
}

// timeLimit returns how long a backfilled grant may be used; zero for other offers.
func (o *outstanding) timeLimit() time.Duration {
	if o.grant == nil {
		return 0
	}
	return o.grant.TimeLimit()
}

// outlasts compares a time limit, where zero means none, with one that is set.
func outlasts(own, limit time.Duration) bool { return own == 0 || own > limit }

// checkMixedAccept returns why an accept that mixes demands, or grants and plain offers, would delay a
// plan, or "". It lowers no limit, because a wrong guess at a task's demand would kill that task.
func (c *Core) checkMixedAccept(list []*outstanding, ops []offer.Operation) string {
	backfills := slices.ContainsFunc(list, func(o *outstanding) bool { return o.timeLimit() != 0 })
	if !backfills || forOneDemand(list) {
		return ""
	}
	ops = c.withRoleTimeLimits(list[0].role, ops)
	for _, o := range list {
		limit := o.timeLimit()
		if limit == 0 {
			continue
		}
		for _, q := range o.resources.NonShared().Quantities() {
			if !longerTasksFit(list, ops, limit, q.Name) {
				return fmt.Sprintf("tasks would use the grant for demand %s longer than its MaxDuration (allowed: a MaxCompletion of at most %v, "+
					"or an accept for that demand alone)", short(string(o.grant.Demand)), limit)
			}
		}
	}
	return ""
}

// longerTasksFit reports whether the offers that outlast a limit have enough of a scalar for the tasks that do.
func longerTasksFit(list []*outstanding, ops []offer.Operation, limit time.Duration, name string) bool {
	var left resource.Scalar
	for _, o := range list {
		if outlasts(o.timeLimit(), limit) {
			left += o.resources.NonShared().Scalar(name)
		}
	}
	for i := range ops {
		for j := range ops[i].Tasks {
			if t := &ops[i].Tasks[j]; outlasts(t.MaxCompletion, limit) {
				left -= max(t.Resources.NonShared().Scalar(name), 0) // it is not validated yet
			}
			if left < 0 {
				return false
			}
		}
	}
	return true
}
