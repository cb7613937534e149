package mastercore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// pendingAccept collects an Accept that arrives in several messages.
type pendingAccept struct {
	offers     []offer.OfferID
	operations []offer.Operation
	filter     offer.Filter
	tenants    message.RoleSet
	capped     message.RoleSet
	next       uint32 // the expected part number
	tasks      int    // tasks plus operations so far
	bytes      int    // estimated size so far
}

// accept adds one part of an Accept, and applies the whole once the last part has arrived.
func (c *Core) accept(frameworkNum uint32, framework *framework, peer *conn, part *message.Accept) {
	if part.Part == 0 {
		if peer.accept != nil {
			c.refuse(framework, offer.ReasonMalformed, "accept: a new accept began before the previous one was complete")
			c.rejectAccept(frameworkNum, framework, peer.accept, "an accept was cut short")
		}
		peer.accept = &pendingAccept{offers: part.Offers, filter: part.Filter, tenants: part.TenantRoles, capped: part.CappedRoles}
	}
	request := peer.accept
	if request == nil || part.Part != request.next {
		c.refuse(framework, offer.ReasonMalformed, fmt.Sprintf("accept: part %d is out of order", part.Part))
		peer.accept = nil
		if request == nil {
			request = &pendingAccept{}
		}
		request.operations = append(request.operations, part.Operations...)
		c.rejectAccept(frameworkNum, framework, request, "an accept was cut short")
		return
	}

	request.next++
	for i := range part.Operations {
		request.tasks += len(part.Operations[i].Tasks) + 1
		request.bytes += offercheck.SizeOfOperation(&part.Operations[i])
	}
	if request.tasks > c.cfg.MaxAcceptTasks || int(request.next) > c.cfg.MaxParts || request.bytes > c.cfg.MaxPartBytes {
		// Reject the parts so far now, and later parts as they arrive, without keeping any.
		request.operations = append(request.operations, part.Operations...)
		c.rejectAccept(frameworkNum, framework, request, fmt.Sprintf("an accept has more than %d tasks and operations, %d parts or %d bytes",
			c.cfg.MaxAcceptTasks, c.cfg.MaxParts, c.cfg.MaxPartBytes))
		request.offers, request.operations, request.tasks = nil, nil, c.cfg.MaxAcceptTasks+1
		if part.Last {
			peer.accept = nil
		}
		return
	}

	if part.Part == 0 {
		request.operations = part.Operations
	} else {
		request.operations = append(request.operations, part.Operations...)
	}
	if !part.Last {
		return
	}
	peer.accept = nil
	c.applyAccept(frameworkNum, framework, request)
}

// checkOffers returns the offers that an accept names, or why they are invalid. They must be
// outstanding, belong to the framework, be named once, and share one connected slave and one role.
func (c *Core) checkOffers(frameworkNum uint32, request *pendingAccept) (offers []*outstanding, whyInvalid string) {
	if len(request.offers) == 0 {
		return nil, "no offer is named"
	}
	seen := make(map[uint64]bool, len(request.offers))
	for _, id := range request.offers {
		o := c.offerOf(id)
		switch {
		case o == nil:
			return nil, "offer " + short(string(id)) + " is not outstanding"
		case o.framework != frameworkNum:
			return nil, "offer " + short(string(id)) + " is another framework's"
		case seen[o.number]:
			return nil, "offer " + short(string(id)) + " is named twice"
		case len(offers) > 0 && o.slave != offers[0].slave:
			return nil, "the offers are of more than one slave"
		case len(offers) > 0 && o.role != offers[0].role:
			return nil, "the offers are of more than one role"
		}
		seen[o.number] = true
		offers = append(offers, o)
	}
	if slave := c.slaves.mut(offers[0].slave); !slave.connected() {
		return nil, "slave " + string(slave.info.ID) + " is not connected"
	}
	return offers, c.checkMixedAccept(offers, request.operations)
}

// rejectAccept handles an accept with invalid offers (R3). It recovers the named offers, reports
// each task as dropped and sends nothing to a slave. It does not report a task that already exists,
// because the accept then repeats the one that launched it (T8), nor a task that an earlier leader
// may have launched.
func (c *Core) rejectAccept(frameworkNum uint32, framework *framework, request *pendingAccept, why string) {
	for _, id := range request.offers {
		if o := c.offerOf(id); o != nil && o.framework == frameworkNum {
			if o.grant != nil {
				c.grantUnused(o, 0, false)
			}
			c.recoverOffer(o, 0)
		}
	}
	for i := range request.operations {
		op := &request.operations[i]
		for j := range op.Tasks {
			if c.tasks.find(frameworkNum, op.Tasks[j].ID) == 0 && !c.mayHaveLaunched(request, op.Tasks[j].SlaveID) {
				c.sendLaunchRefused(framework, &op.Tasks[j], offer.Dropped, offer.ReasonInvalidOffers, why)
			}
		}
		if op.Kind != offer.OperationLaunch && op.Kind != offer.OperationLaunchGroup && op.ID != "" {
			c.sendOperationStatus(framework, op.ID, "", offer.OperationDropped, offer.ReasonInvalidOffers, why)
		}
	}
	if len(request.operations) == 0 && len(request.offers) > 0 {
		c.refuse(framework, offer.ReasonInvalidOffers, "accept: "+why)
	}
	c.note(Note{Event: "accept refused", Framework: framework.info.ID, Reason: offer.ReasonInvalidOffers, Text: why})
}

// mayHaveLaunched reports whether an earlier leader may have launched the accept's tasks: the
// offers are from its reign, and the slave has not re-registered. Reconciliation reports such tasks
// later.
func (c *Core) mayHaveLaunched(request *pendingAccept, on offer.SlaveID) bool {
	own := "o-" + utoa(c.cfg.Reign) + "-"
	if len(request.offers) == 0 || slices.ContainsFunc(request.offers, func(id offer.OfferID) bool { return strings.HasPrefix(string(id), own) }) {
		return false
	}
	if on == "" {
		return c.counts.recovering > 0
	}
	_, slave, known := c.slaveOf(on)
	return known && (slave.state == slaveRecovering || slave.state == slaveUnreachable || slave.busy && !slave.connected())
}

// checkLaunch returns what would be left of the offers after a task's launch, or why it is refused.
func (c *Core) checkLaunch(accept *acceptState, task *offer.Task, size int) (resource.Resources, *offer.Refusal) {
	if refusal := c.validateTask(accept, task, size, nil); refusal != nil {
		return nil, refusal
	}
	left, fits := subtractUsed(accept.left, task.Resources)
	if !fits {
		return nil, offer.Refuse(offer.ReasonInsufficient, fmt.Sprintf("%v is more than is left of the offer: %s", task.Resources, describeLeft(accept.left)))
	}
	return accept.subtractExecutor(left, task.Executor)
}

// checkGroup is checkLaunch for a whole group.
func (c *Core) checkGroup(accept *acceptState, op *offer.Operation) (resource.Resources, *offer.Refusal) {
	left := accept.left
	seen := make(map[offer.TaskID]bool, len(op.Tasks))
	for i := range op.Tasks {
		task := &op.Tasks[i]
		if refusal := c.validateTask(accept, task, offercheck.SizeOfTask(task), op); refusal != nil {
			return nil, refusal
		}
		if seen[task.ID] {
			return nil, offer.Refuse(offer.ReasonDuplicateID, "task "+short(string(task.ID))+" is in the group twice")
		}
		seen[task.ID] = true
		var fits bool
		if left, fits = subtractUsed(left, task.Resources); !fits {
			return nil, offer.Refuse(offer.ReasonInsufficient, fmt.Sprintf("the group needs more than is left of the offer: %s", describeLeft(accept.left)))
		}
	}

	if op.Executor != nil {
		if refusal := c.validateExecutor(accept, op.Executor); refusal != nil {
			return nil, refusal
		}
	}
	if size := offercheck.SizeOfOperation(op); size > c.cfg.MaxLaunchBytes {
		return nil, offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("the group has %d bytes (allowed: at most %d)", size, c.cfg.MaxLaunchBytes))
	}
	return accept.subtractExecutor(left, op.Executor)
}

// subtractExecutor subtracts the resources of e from left, unless e is nil or already runs. They
// are subtracted separately from the tasks': a port named by both would count once in the sum but
// be recovered twice.
func (accept *acceptState) subtractExecutor(left resource.Resources, e *offer.Executor) (resource.Resources, *offer.Refusal) {
	if !accept.startsExecutor(e) {
		return left, nil
	}
	rest, fits := subtractUsed(left, e.Resources)
	if !fits {
		return nil, offer.Refuse(offer.ReasonInsufficient, fmt.Sprintf("executor: %v is more than is left of the offer: %s", e.Resources, describeLeft(left)))
	}
	return rest, nil
}

// subtractUsed subtracts r from from. Shared volumes must be present but are not subtracted,
// because others may use them too.
func subtractUsed(from, r resource.Resources) (resource.Resources, bool) {
	if !hasShared(r) {
		return from.Sub(r)
	}
	left, ok := from.Sub(r.NonShared())
	return left, ok && left.Contains(r.Shared())
}

func hasShared(r resource.Resources) bool {
	for i := range r {
		if r[i].Shared {
			return true
		}
	}
	return false
}

func (c *Core) refuseGroup(accept *acceptState, op *offer.Operation, why string) {
	for i := range op.Tasks {
		reason := offer.ReasonTaskGroupInvalid
		if c.tasks.find(accept.frameworkNum, op.Tasks[i].ID) != 0 {
			reason = offer.ReasonDuplicateID // so that it is not taken for a status of the live task
		}
		c.sendLaunchRefused(accept.framework, &op.Tasks[i], offer.Error, reason, why)
	}
}

func (c *Core) refuseOperation(accept *acceptState, op *offer.Operation, reason offer.Reason, text string) {
	if op.ID != "" {
		c.sendOperationStatus(accept.framework, op.ID, accept.slave.info.ID, offer.OperationError, reason, text)
	} else {
		c.refuse(accept.framework, reason, op.Kind.String()+": "+text)
	}
}

// describeLeft names the rest of an offer in a refusal.
func describeLeft(left resource.Resources) string { return cmp.Or(left.String(), "nothing") }
