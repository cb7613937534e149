package slavecore

import (
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A headroom is how far an executor's tasks together may exceed their requests of one resource.
type headroom struct {
	above     resource.Scalar // the sum over the tasks that have a limit
	unlimited int             // the number of tasks without a limit
	bounded   int             // the number of tasks with one
}

// limited lists the resources that can have limits, in the order of Resize.Limits.
var limited = [...]string{resource.CPUs, resource.Mem}

// noBound exceeds any machine. A larger limit counts as none, so that sums cannot overflow.
const noBound resource.Scalar = 1 << 40

// addHeadroom adds a task's limits, or removes them if by is -1.
func (e *executor) addHeadroom(t *offer.Task, by int) {
	for i, name := range limited {
		for _, l := range t.Limits {
			switch {
			case l.Name != name:
			case l.Amount == offer.NoLimit, l.Amount > noBound:
				e.headroom[i].unlimited += by
			default:
				e.headroom[i].bounded += by
				e.headroom[i].above += resource.Scalar(by) * max(l.Amount-t.Resources.Scalar(name), 0)
			}
		}
	}
}

// limitsOf returns the limits of an executor's container: the sum of its tasks', or NoLimit for a resource
// in which any task is unlimited. Where a request is no cap, a limit that equals it must be passed on too.
func (c *Core) limitsOf(e *executor) []offer.Limit {
	bursts := c.cfg.Program != nil && c.cfg.Program.BurstsCPU
	limits := make([]offer.Limit, 0, len(limited))
	for i, name := range limited {
		switch h := e.headroom[i]; {
		case h.unlimited > 0:
			limits = append(limits, offer.Limit{Name: name, Amount: offer.NoLimit})
		case h.above > 0, bursts && h.bounded > 0:
			limits = append(limits, offer.Limit{Name: name, Amount: e.shareLimit(e.total.Scalar(name), h.above)})
		}
	}
	if slices.Equal(limits, e.grantedLimits) { // the usual case needs no allocation
		return e.grantedLimits
	}
	return append([]offer.Limit(nil), limits...)
}

// shareLimit returns the limit of tasks that together request so much, and may exceed that by above.
// With a concurrency of n, every n tasks or part thereof get the limit of one.
func (e *executor) shareLimit(requested, above resource.Scalar) resource.Scalar {
	tasks, n := e.tasks.len(), message.Concurrency(e.info.Labels)
	if n == 1 || tasks == 0 {
		return requested + above
	}
	ofOne := (requested + above) / resource.Scalar(tasks)
	shares := (tasks-1)/n + 1
	return max(ofOne*resource.Scalar(shares), requested)
}
