package mesosv1

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// Known reports whether this package knows the type of the call.
func (c *Call) Known() bool {
	return Call_Type_name[int32(c.GetType())] != "" && c.GetType() != Call_UNKNOWN
}

// Subscription is what a SUBSCRIBE says to a master, without a nonce.
func (c *Call) Subscription() (*message.Subscribe, error) {
	s := c.GetSubscribe()
	if s == nil {
		return nil, errors.New("subscribe: is missing")
	}
	if id := c.GetFrameworkId().GetValue(); id != s.GetFrameworkInfo().GetId().GetValue() {
		return nil, fmt.Errorf("framework_id %.60q: is not subscribe.framework_info.id (allowed: the same)", id)
	}
	f, suppressed, err := readFramework(s.GetFrameworkInfo(), s.GetSuppressedRoles(), s.GetOfferConstraints())
	if err != nil {
		return nil, &InvalidFramework{fmt.Errorf("subscribe.%w", err)}
	}
	return &message.Subscribe{Framework: f, Suppressed: suppressed, Inverse: true, Release: message.Release}, nil
}

const (
	partBytes = 1 << 20 // of an accept, in one message to a master
	maxOffers = 1000    // of an accept
	batch     = 1000    // tasks that one question names
)

// Messages are what any other call says to a master, in the name of a framework. Answers are what the framework is to be told at once: of tasks that
// cannot be described to a master. An error says what is wrong with the call, of which nothing is carried out then.
func (c *Call) Messages(f *offer.Framework) (out, answers []message.Message, err error) {
	one := func(m message.Message) ([]message.Message, []message.Message, error) {
		return []message.Message{m}, nil, nil
	}
	missing := func(field string) ([]message.Message, []message.Message, error) {
		return nil, nil, fmt.Errorf("%s: is missing", field)
	}
	switch c.GetType() {
	case Call_TEARDOWN:
		return one(&message.Teardown{})
	case Call_ACCEPT:
		if c.Accept == nil {
			return missing("accept")
		}
		return c.Accept.messages(f)
	case Call_DECLINE:
		if c.Decline == nil {
			return missing("decline")
		}
		return one(&message.Decline{Offers: offerIDs(c.Decline.GetOfferIds()), Filter: filter(c.Decline.GetFilters())})
	case Call_ACCEPT_INVERSE_OFFERS:
		a := c.GetAcceptInverseOffers()
		return one(&message.AnswerInverse{Offers: offerIDs(a.GetInverseOfferIds()), Accept: true, Filter: filter(a.GetFilters())})
	case Call_DECLINE_INVERSE_OFFERS:
		d := c.GetDeclineInverseOffers()
		return one(&message.AnswerInverse{Offers: offerIDs(d.GetInverseOfferIds()), Filter: filter(d.GetFilters())})
	case Call_REVIVE:
		return one(&message.Revive{Roles: c.GetRevive().GetRoles()})
	case Call_SUPPRESS:
		return []message.Message{&message.Suppress{Roles: c.GetSuppress().GetRoles()}, withdrawRequests(f, c.GetSuppress().GetRoles())}, nil, nil
	case Call_KILL:
		k := c.Kill
		if k == nil {
			return missing("kill")
		}
		m := &message.KillTask{Task: offer.TaskID(k.GetTaskId().GetValue()), Slave: offer.SlaveID(k.GetAgentId().GetValue())}
		if k.KillPolicy != nil {
			policy := killPolicy(k.KillPolicy)
			m.Policy = &policy
		}
		return one(m)
	case Call_SHUTDOWN:
		if c.Shutdown == nil {
			return missing("shutdown")
		}
		return one(&message.ShutdownExecutor{Slave: offer.SlaveID(c.Shutdown.GetAgentId().GetValue()), Executor: offer.ExecutorID(c.Shutdown.GetExecutorId().GetValue())})
	case Call_ACKNOWLEDGE:
		a := c.Acknowledge
		if a == nil {
			return missing("acknowledge")
		}
		id, err := readUUID("acknowledge.uuid", a.GetUuid())
		if err != nil {
			return nil, nil, err
		}
		return one(&message.Acknowledge{Slave: offer.SlaveID(a.GetAgentId().GetValue()), Task: offer.TaskID(a.GetTaskId().GetValue()), UUID: id})
	case Call_ACKNOWLEDGE_OPERATION_STATUS:
		a := c.AcknowledgeOperationStatus
		if a == nil {
			return missing("acknowledge_operation_status")
		}
		id, err := readUUID("acknowledge_operation_status.uuid", a.GetUuid())
		if err != nil {
			return nil, nil, err
		}
		return one(&message.AcknowledgeOperation{Slave: offer.SlaveID(a.GetAgentId().GetValue()), Operation: offer.OperationID(a.GetOperationId().GetValue()), UUID: id})
	case Call_RECONCILE:
		if c.Reconcile == nil {
			return missing("reconcile")
		}
		return c.Reconcile.messages(f), nil, nil
	case Call_RECONCILE_OPERATIONS:
		m := &message.ReconcileOperations{}
		for _, o := range c.GetReconcileOperations().GetOperations() {
			m.Operations = append(m.Operations, message.OperationRef{Operation: offer.OperationID(o.GetOperationId().GetValue()), Slave: offer.SlaveID(o.GetAgentId().GetValue())})
		}
		return one(m)
	case Call_MESSAGE:
		m := c.Message
		if m == nil {
			return missing("message")
		}
		if len(m.GetData()) > message.MaxDataBytes {
			return nil, nil, fmt.Errorf("message.data: has %d bytes (allowed: at most %d)", len(m.GetData()), message.MaxDataBytes)
		}
		return one(&message.ToExecutor{Framework: f.ID, Slave: offer.SlaveID(m.GetAgentId().GetValue()), Executor: offer.ExecutorID(m.GetExecutorId().GetValue()), Data: m.GetData()})
	case Call_REQUEST:
		return c.GetRequest().messages(f)
	case Call_UPDATE_FRAMEWORK:
		if c.UpdateFramework == nil {
			return missing("update_framework")
		}
		return c.UpdateFramework.messages(f)
	}
	return nil, nil, fmt.Errorf("type %s: is not a call that this master knows", c.GetType())
}

func readUUID(field string, b []byte) (out offer.UUID, err error) {
	if len(b) != len(out) {
		return out, fmt.Errorf("%s: has %d bytes (allowed: %d)", field, len(b), len(out))
	}
	return offer.UUID(b), nil
}

func offerIDs(list []*OfferID) []offer.OfferID {
	out := make([]offer.OfferID, len(list))
	for i, id := range list {
		out[i] = offer.OfferID(id.GetValue())
	}
	return out
}

func (r *Call_Reconcile) messages(f *offer.Framework) []message.Message {
	m := &message.Reconcile{}
	out := []message.Message{m}
	for _, t := range r.GetTasks() {
		if len(m.Tasks) == batch {
			m = &message.Reconcile{}
			out = append(out, m)
		}
		m.Tasks = append(m.Tasks, message.TaskRef{Framework: f.ID, Task: offer.TaskID(t.GetTaskId().GetValue()), Slave: offer.SlaveID(t.GetAgentId().GetValue())})
	}
	return out
}

// messages of an update say all that a framework may change. What it may not, it hears at once.
func (u *Call_UpdateFramework) messages(f *offer.Framework) (out, answers []message.Message, err error) {
	to, suppressed, err := readFramework(u.GetFrameworkInfo(), u.GetSuppressedRoles(), u.GetOfferConstraints())
	if to.Principal == "" {
		to.Principal = f.Principal
	}
	switch {
	case err != nil:
	case to.ID != f.ID:
		err = fmt.Errorf("framework_info.id %.60q: is another framework's", to.ID)
	case to.Principal != f.Principal:
		err = fmt.Errorf("framework_info.principal %.60q: cannot change (allowed: %q)", to.Principal, f.Principal)
	case to.User != f.User:
		err = fmt.Errorf("framework_info.user %.60q: cannot change (allowed: %q)", to.User, f.User)
	case to.NoCheckpoint != f.NoCheckpoint:
		err = fmt.Errorf("framework_info.checkpoint %v: cannot change", !to.NoCheckpoint)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("update_framework.%w", err)
	}
	return []message.Message{&message.UpdateFramework{Framework: to, Suppressed: suppressed}}, nil, nil
}

// messages of an accept leave out the tasks that cannot be read, and answer them as a master answers what is invalid.
func (a *Call_Accept) messages(f *offer.Framework) (out, answers []message.Message, err error) {
	if n := len(a.GetOfferIds()); n > maxOffers {
		return nil, nil, fmt.Errorf("accept.offer_ids: %d of them (allowed: at most %d, which are of one agent)", n, maxOffers)
	}
	m := &message.Accept{Offers: offerIDs(a.GetOfferIds()), Filter: filter(a.GetFilters())}
	refuse := func(t *TaskInfo, reason offer.Reason, why string) {
		answers = append(answers, &message.Update{Status: &offer.Status{TaskID: offer.TaskID(t.GetTaskId().GetValue()), SlaveID: offer.SlaveID(t.GetAgentId().GetValue()),
			State: offer.Error, Source: offer.SourceMaster, Reason: reason, Message: why}})
	}
	for i, o := range a.GetOperations() {
		op := offer.Operation{ID: offer.OperationID(o.GetId().GetValue())}
		var bad error
		switch o.GetType() {
		case Offer_Operation_LAUNCH:
			op.Kind = offer.OperationLaunch
			for _, t := range o.GetLaunch().GetTaskInfos() {
				task, bad := readTask(t, "")
				if bad = cmp.Or(bad, checkRole(f, t)); bad != nil {
					refuse(t, offer.ReasonTaskInvalid, bad.Error())
				} else {
					op.Tasks = append(op.Tasks, task)
				}
			}
			if len(op.Tasks) == 0 {
				continue
			}
		case Offer_Operation_LAUNCH_GROUP:
			g := o.GetLaunchGroup()
			if bad = cmp.Or(readGroup(&op, g), checkRole(f, g.GetTaskGroup().GetTasks()...)); bad != nil {
				for _, t := range g.GetTaskGroup().GetTasks() {
					refuse(t, offer.ReasonTaskGroupInvalid, bad.Error())
				}
				continue
			}
		case Offer_Operation_RESERVE:
			op.Kind = offer.OperationReserve
			op.Resources, bad = readResources("reserve.resources", o.GetReserve().GetResources())
		case Offer_Operation_UNRESERVE:
			op.Kind = offer.OperationUnreserve
			op.Resources, bad = readResources("unreserve.resources", o.GetUnreserve().GetResources())
		case Offer_Operation_CREATE:
			op.Kind = offer.OperationCreate
			op.Resources, bad = readResources("create.volumes", o.GetCreate().GetVolumes())
		case Offer_Operation_DESTROY:
			op.Kind = offer.OperationDestroy
			op.Resources, bad = readResources("destroy.volumes", o.GetDestroy().GetVolumes())
		default:
			bad = fmt.Errorf("type %s: is not supported (allowed: LAUNCH, LAUNCH_GROUP, RESERVE, UNRESERVE, CREATE, DESTROY)", o.GetType())
		}
		if bad != nil { // the others are carried out, as with Mesos
			if op.ID != "" {
				answers = append(answers, &message.OperationUpdate{Framework: f.ID, Status: offer.OperationStatus{ID: op.ID, State: offer.OperationError,
					Reason: offer.ReasonUnsupported, Message: fmt.Sprintf("operations[%d].%v", i, bad)}})
			}
			continue
		}
		m.Operations = append(m.Operations, op)
	}
	for _, part := range m.Parts(partBytes) {
		out = append(out, part)
	}
	return out, answers, nil
}

// readGroup takes a group and what it runs under: the built-in executor, which needs no description of its own, or a custom one.
func readGroup(op *offer.Operation, g *Offer_Operation_LaunchGroup) (err error) {
	op.Kind = offer.OperationLaunchGroup
	if op.Executor, err = readExecutor(g.GetExecutor()); err != nil {
		return err
	}
	shared := ""
	if op.Executor.Default {
		shared = string(op.Executor.ID)
	}
	for i, t := range g.GetTaskGroup().GetTasks() {
		task, err := readTask(t, shared)
		if err != nil {
			return fmt.Errorf("tasks[%d].%w", i, err)
		}
		op.Tasks = append(op.Tasks, task)
	}
	if n := offercheck.SizeOfOperation(op); n > offer.MaxGroupBytes {
		return fmt.Errorf("tasks: the group has %d bytes (allowed: at most %d)", n, offer.MaxGroupBytes)
	}
	return nil
}

// InvalidFramework is the error of a well-formed SUBSCRIBE whose framework is not allowed.
type InvalidFramework struct{ error }

// checkRole refuses tasks whose resources are allocated to a role that is not among f.Roles.
func checkRole(f *offer.Framework, tasks ...*TaskInfo) error {
	for _, t := range tasks {
		for i, r := range t.GetResources() {
			if role := r.GetAllocationInfo().GetRole(); role != "" && !slices.Contains(f.Roles, role) {
				return fmt.Errorf("resources[%d].allocation_info.role %.60q: is not the role of the offer (allowed: %q)", i, role, f.Roles)
			}
		}
	}
	return nil
}
