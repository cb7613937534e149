package framework

import (
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// An Option changes one call.
type Option func(*callOptions)

type callOptions struct {
	filter offer.Filter
	policy *offer.KillPolicy
}

// Refuse sets how long the resources that a Decline returns, or an Accept leaves unused, are not
// offered to this framework again. Use offer.NoFilter for no delay. The default is
// offer.DefaultRefuse.
func Refuse(d time.Duration) Option {
	return func(o *callOptions) { o.filter.Refuse = d }
}

// WithPolicy overrides the task's own kill policy.
func WithPolicy(p offer.KillPolicy) Option {
	return func(o *callOptions) { o.policy = &p }
}

func options(opts []Option) (o callOptions) {
	for _, f := range opts {
		f(&o)
	}
	return o
}

// Accept applies operations to offers of one slave and one role, and declines what is left.
// Scheduler.Status reports on the tasks, and OperationReceiver on operations with an ID. A task
// larger than offer.MaxTaskBytes, or a group larger than offer.MaxGroupBytes, fails the whole call
// with offer.ReasonTooLarge.
func (s *Session) Accept(offers []offer.OfferID, ops []offer.Operation, opts ...Option) error {
	return privateCalls{s}.AcceptUncopied(offers, plain.Clone(ops), options(opts).filter)
}

func (c privateCalls) AcceptUncopied(offers []offer.OfferID, ops []offer.Operation, filter offer.Filter) error {
	if err := validateOffers("accept", offers); err != nil {
		return c.s.invalid(err)
	}
	for i := range ops {
		if err := validateOperation(fmt.Sprintf("accept: operations[%d]", i), &ops[i]); err != nil {
			return c.s.invalid(err)
		}
		c.s.checkUnits(ops[i].Tasks)
	}
	return c.s.call(&message.Accept{Last: true, Offers: plain.Clone(offers), Operations: ops, Filter: filter})
}

// Launch starts independent tasks on one offer, and declines the rest of it for offer.DefaultRefuse.
// Without tasks it declines the whole offer. See Accept.
func (s *Session) Launch(o offer.Offer, tasks ...offer.Task) error {
	if len(tasks) == 0 {
		return s.Decline([]offer.OfferID{o.ID})
	}
	return s.Accept([]offer.OfferID{o.ID}, []offer.Operation{offer.Launch(tasks...)})
}

// Decline returns offers to the master. Their resources are not offered again for
// offer.DefaultRefuse, or for the time given with Refuse. An empty list does nothing.
func (s *Session) Decline(offers []offer.OfferID, opts ...Option) error {
	if len(offers) == 0 {
		return nil
	}
	if err := validateOffers("decline", offers); err != nil {
		return s.invalid(err)
	}
	return s.call(&message.Decline{Offers: plain.Clone(offers), Filter: options(opts).filter})
}

// Revive clears the filters of roles, or of all of the framework's, and ends their suppression.
func (s *Session) Revive(roles ...string) error {
	return s.call(&message.Revive{Roles: plain.Clone(roles)})
}

// Suppress stops plain offers for roles, or for all of the framework's, until Revive. Grants for demands still arrive.
func (s *Session) Suppress(roles ...string) error {
	return s.call(&message.Suppress{Roles: plain.Clone(roles)})
}

// Kill requests the end of a task; a status reports when it has ended. Slave may be empty. Repeating
// a kill is harmless.
func (s *Session) Kill(task offer.TaskID, slave offer.SlaveID, opts ...Option) error {
	if err := validateID("kill: task", string(task)); err != nil {
		return s.invalid(err)
	}
	return s.call(&message.KillTask{Task: task, Slave: slave, Policy: options(opts).policy})
}

// Acknowledge acknowledges a status for which Scheduler.Status has returned ErrHeld, or is about to.
// St is the value that the handler received. For any other status it does nothing.
func (s *Session) Acknowledge(st offer.Status) error {
	m := &struct { // in one allocation
		update message.Update
		status offer.Status
	}{status: st}
	m.update.Status = &m.status
	return s.call(&m.update)
}

// A TaskRef names a task for Reconcile. Slave may be empty, but with it the master can say more
// about a task that it does not know.
type TaskRef struct {
	Task  offer.TaskID
	Slave offer.SlaveID
	// Lease is the task's lease, if it has one. It lets a master that does not know the task report
	// when the task is certainly gone. The session fills it in for tasks that it launched itself.
	Lease time.Duration
}

// Reconcile asks for the state of the named tasks, or of all tasks if none is named. The answers
// arrive at Scheduler.Status. The session reconciles all tasks by itself after each subscription.
//
// After a master failover, a slave's tasks are reported only when that slave has registered again.
// Use [Session.AfterReconcile] to learn when no more are to come.
func (s *Session) Reconcile(tasks ...TaskRef) error {
	refs := make([]message.TaskRef, len(tasks))
	for i, t := range tasks {
		if err := validateID(fmt.Sprintf("reconcile: tasks[%d]", i), string(t.Task)); err != nil {
			return s.invalid(err)
		}
		if err := offercheck.ValidateLease(t.Lease); err != nil {
			return s.invalid(fmt.Errorf("framework: reconcile: tasks[%d]: %w", i, err))
		}
		refs[i] = message.TaskRef{Task: t.Task, Slave: t.Slave, Lease: t.Lease}
	}
	return s.call(&message.Reconcile{Tasks: refs})
}

// ReconcileOperation asks for the outcome of an operation on the slave that it was for. The answer comes by OperationReceiver.
func (s *Session) ReconcileOperation(operation offer.OperationID, slave offer.SlaveID) error {
	if err := validateID("reconcile operation: operation", string(operation)); err != nil {
		return s.invalid(err)
	}
	return s.call(&message.ReconcileOperations{Operations: []message.OperationRef{{Operation: operation, Slave: slave}}})
}

// Message sends bytes, at most 1 MiB, to an executor. They may be lost.
func (s *Session) Message(slave offer.SlaveID, executor offer.ExecutorID, data []byte) error {
	if err := validateID("message: slave", string(slave)); err != nil {
		return s.invalid(err)
	}
	if err := validateID("message: executor", string(executor)); err != nil {
		return s.invalid(err)
	}
	if len(data) > message.MaxDataBytes {
		return s.invalid(offer.Refuse(offer.ReasonTooLarge, fmt.Sprintf("message: data has %d bytes (allowed: at most %d)", len(data), message.MaxDataBytes)))
	}
	return s.call(&message.ToExecutor{Slave: slave, Executor: executor, Data: plain.Clone(data)})
}

// ShutdownExecutor ends an executor and its tasks, after the executor's grace period. Statuses
// report on the tasks, and FailureReceiver on the executor.
func (s *Session) ShutdownExecutor(slave offer.SlaveID, executor offer.ExecutorID) error {
	if err := validateID("shutdown executor: slave", string(slave)); err != nil {
		return s.invalid(err)
	}
	if err := validateID("shutdown executor: executor", string(executor)); err != nil {
		return s.invalid(err)
	}
	return s.call(&message.ShutdownExecutor{Slave: slave, Executor: executor})
}

// Request tells the allocator what the framework needs in a role, as a hint.
func (s *Session) Request(role string, needs ...resource.Quantities) error {
	if err := resource.ValidateRole(role); err != nil {
		return s.invalid(offer.Refuse(offer.ReasonInvalidField, "request: "+err.Error()))
	}
	return s.call(&message.Request{Role: role, Needs: plain.Clone(needs)})
}

// UpdateFramework changes roles, suppressed roles, labels, the failover timeout and similar settings
// without subscribing again. ID, Principal, User, NoCheckpoint and StandBy cannot change, nor can
// Name with StandBy. The connection settings are ignored.
func (s *Session) UpdateFramework(c Config) error {
	c = plain.Clone(c)
	c.Masters, c.Detector, c.Network = s.cfg.Masters, s.cfg.Detector, s.cfg.Network
	if c.ID == "" {
		c.ID = s.ID()
	}
	if err := c.Validate(); err != nil {
		return s.invalid(err)
	}
	was, is := s.cfg.framework(), c.framework()
	stands := was.Capabilities.Has(offer.StandBy)
	for _, f := range [...]struct {
		field     string
		was, is   any
		canChange bool
		reason    offer.Reason
	}{
		{"Principal", was.Principal, is.Principal, false, offer.ReasonPrincipalChanged},
		{"User", was.User, is.User, false, offer.ReasonInvalidField},
		{"NoCheckpoint", was.NoCheckpoint, is.NoCheckpoint, false, offer.ReasonInvalidField},
		{"StandBy", stands, is.Capabilities.Has(offer.StandBy), false, offer.ReasonInvalidField},
		{"Name", was.Name, is.Name, !stands, offer.ReasonInvalidField},
	} {
		if f.is != f.was && !f.canChange {
			return s.invalid(offer.Refuse(f.reason, fmt.Sprintf("framework: update framework: Config.%s %#v: cannot change (allowed: %#v)", f.field, f.is, f.was)))
		}
	}
	s.link.noFailover.Store(c.FailoverTimeout < 0)
	return s.call(&message.UpdateFramework{Framework: is, Suppressed: c.Suppressed})
}

// Teardown removes the framework: its tasks are killed and its ID is retired. The call is repeated,
// also to a new leader, until a master confirms it; Run then returns nil. Without a confirmation
// within a minute, Run returns a refusal. No new events reach the handlers meanwhile.
func (s *Session) Teardown() error { return s.call(&message.Teardown{}) }
