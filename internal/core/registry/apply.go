package registry

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// apply carries out one op. An op that this build does not know never gets here, because a master
// that fails to decode it stops.
func (s *State) apply(op Op) Result {
	switch op := op.(type) {
	case *Open:
		return s.openReign(op)
	case *Skip:
		s.Skip(uint64(op.Reigns), op.Slaves, op.Frameworks)
		return Result{Reign: s.header.Reign}
	case *SetLevel:
		s.header.Level = max(s.header.Level, op.Level)
		return Result{}
	case *AdmitSlave:
		return s.admitSlave(op)
	case *UpdateSlave:
		return resultOf(s.updateSlave(op))
	case *MarkUnreachable:
		return resultOf(s.markUnreachable(op))
	case *MarkReachable:
		return resultOf(s.markReachable(op))
	case *AdoptSlave:
		return resultOf(s.adoptSlave(op))
	case *MarkGone:
		return resultOf(s.markGone(op))
	case *RemoveSlave:
		return resultOf(s.removeSlave(op))
	case *DrainSlave:
		return resultOf(s.changeSlave(op.ID, func(r *SlaveRecord) {
			drain := op.Drain
			if s.header.Level < preemptLevel {
				drain.Deadline = 0
			}
			drain.Finish = drain.Finish && s.header.Level >= ObjectLevel
			r.Drain, r.Drained, r.Inactive = &drain, false, true
		}))
	case *SlaveDrained:
		return resultOf(s.markDrained(op))
	case *ActivateSlave:
		return resultOf(s.changeSlave(op.ID, func(r *SlaveRecord) {
			r.Inactive = !op.Active
			if op.Active {
				r.Drain, r.Drained = nil, false
			}
		}))
	case *AdmitFramework:
		return s.admitFramework(op)
	case *UpdateFramework:
		return resultOf(s.updateFramework(op))
	case *CountDown:
		return resultOf(s.countDown(op))
	case *RemoveFramework:
		return resultOf(s.removeFramework(op))
	case *SetRole:
		return resultOf(s.setRole(op))
	case *SetPreempt:
		return resultOf(s.setPreempt(op))
	case *ChangeItems:
		return resultOf(s.changeItems(op))
	case *PruneSlaves:
		return resultOf(s.pruneSlaves(op))
	case *AddToken:
		return resultOf(s.addToken(op))
	case *UseToken:
		return resultOf(s.useToken(op))
	case *LeadFramework:
		return resultOf(s.leadFramework(op))
	}
	return resultOf(refuse(offer.ReasonUnsupported, "command: unknown op"))
}

func resultOf(r *offer.Refusal) Result { return Result{Err: r} }

// wallTime strips the monotonic reading and the location, so that every master stores the same
// value.
func wallTime(t time.Time) time.Time { return t.UTC().Round(0) }

func (s *State) openReign(op *Open) Result {
	if s.header.Cluster == "" {
		if err := offer.ValidateID("cluster", string(op.Cluster)); err != nil {
			return resultOf(refuse(offer.ReasonInvalidField, "%v", err))
		}
	}
	if bad := offercheck.ValidateText("master", op.Master, maxName); bad != nil {
		return resultOf(bad)
	}
	if s.header.Cluster == "" {
		s.header.Cluster = op.Cluster
	}
	s.header.Reign++
	s.header.Master, s.header.Level = op.Master, max(s.header.Level, op.Level)
	return Result{Reign: s.header.Reign, Cluster: s.header.Cluster}
}

func (s *State) admitSlave(op *AdmitSlave) Result {
	if bad := ValidateSlave(&op.Slave); bad != nil {
		return resultOf(bad)
	}
	if s.slaves.Len() >= MaxSlaves {
		return resultOf(refuse(offer.ReasonLimitReached, "slaves: %d are on record, the most that is allowed", MaxSlaves))
	}
	s.header.NextSlave++
	r := &SlaveRecord{Slave: s.storable(op.Slave), Owner: op.Owner}
	r.Slave.ID = slaveID(s.header.NextSlave)
	s.slaves.Set(s.header.NextSlave, r)
	return Result{Slave: r.Slave.ID}
}

// storable drops what the log's feature level lacks.
func (s *State) storable(slave offer.Slave) offer.Slave {
	slave.Ephemeral = slave.Ephemeral && s.Level() >= EphemeralLevel
	return slave
}

// findSlave returns a slave's number and record, or why it has no record. The number is zero only
// for an ID that was never issued. A gone slave has a record until it is pruned.
func (s *State) findSlave(id offer.SlaveID) (uint64, *SlaveRecord, *offer.Refusal) {
	n, ok := SlaveNumber(id)
	if !ok || n > s.header.NextSlave {
		return 0, nil, refuse(offer.ReasonUnknownID, "slave %.40q: was never admitted", id)
	}
	if r, ok := s.slaves.Get(n); ok {
		return n, r, nil
	}
	if _, ok := s.gone.Get(n); ok {
		return n, nil, refuse(offer.ReasonSlaveGone, "slave %s: is gone", id)
	}
	return n, nil, refuse(offer.ReasonUnknownID, "slave %s: is no longer on record", id)
}

// changeSlave replaces a slave's record by a changed copy, because views share the old one. It
// refuses a gone slave.
func (s *State) changeSlave(id offer.SlaveID, change func(*SlaveRecord)) *offer.Refusal {
	n, r, bad := s.findSlave(id)
	if bad != nil {
		return bad
	}
	if r.State == SlaveGone {
		return refuse(offer.ReasonSlaveGone, "slave %s: is gone", id)
	}
	next := *r
	change(&next)
	s.slaves.Set(n, &next)
	return nil
}

func (s *State) updateSlave(op *UpdateSlave) *offer.Refusal {
	if bad := ValidateSlave(&op.Slave); bad != nil {
		return bad
	}
	return s.changeSlave(op.Slave.ID, func(r *SlaveRecord) { r.Slave, r.Owner = s.storable(op.Slave), r.ownerOr(op.Owner) })
}

// ownerOr returns the slave's owner, or the given one if it has none. An owner never changes.
func (r *SlaveRecord) ownerOr(owner Key) Key {
	if r.Owner != (Key{}) {
		return r.Owner
	}
	return owner
}

func (s *State) markUnreachable(op *MarkUnreachable) *offer.Refusal {
	return s.changeSlave(op.ID, func(r *SlaveRecord) {
		if r.State == SlaveAdmitted {
			r.State, r.Since = SlaveUnreachable, wallTime(op.At)
			r.Disposable = op.Disposable && s.Level() >= EphemeralLevel
			r.Slave.Ephemeral = r.Slave.Ephemeral || r.Disposable // it may have registered below that level
		}
	})
}

func (s *State) markReachable(op *MarkReachable) *offer.Refusal {
	if bad := ValidateSlave(&op.Slave); bad != nil {
		return bad
	}
	n, r, bad := s.findSlave(op.Slave.ID)
	if r != nil {
		return s.changeSlave(op.Slave.ID, func(r *SlaveRecord) {
			r.Slave, r.State, r.Since, r.Owner = s.storable(op.Slave), SlaveAdmitted, time.Time{}, r.ownerOr(op.Owner)
			r.Disposable = false
		})
	}
	if n == 0 || bad.Reason == offer.ReasonSlaveGone {
		return bad
	}
	if s.slaves.Len() >= MaxSlaves {
		return refuse(offer.ReasonLimitReached, "slaves: %d are on record, the most that is allowed", MaxSlaves)
	}
	s.slaves.Set(n, &SlaveRecord{Slave: s.storable(op.Slave), Owner: op.Owner})
	return nil
}

func (s *State) markGone(op *MarkGone) *offer.Refusal {
	n, r, bad := s.findSlave(op.ID)
	switch {
	case n == 0:
		return bad
	case r == nil:
		s.rememberGone(n)
		return nil
	case r.State == SlaveGone:
		return nil
	}
	// Keep only what identifies the slave, which operators see until it is pruned.
	next := &SlaveRecord{State: SlaveGone, Since: wallTime(op.At), Inactive: true,
		Slave: offer.Slave{ID: r.Slave.ID, Hostname: r.Slave.Hostname, Address: r.Slave.Address}}
	s.slaves.Set(n, next)
	return nil
}

// rememberGone records a pruned slave as gone, and forgets the lowest numbers beyond MaxGone.
func (s *State) rememberGone(n uint64) {
	s.gone.Set(n, struct{}{})
	for s.gone.Len() > MaxGone {
		s.gone.PopMin()
	}
}

func (s *State) removeSlave(op *RemoveSlave) *offer.Refusal {
	n, r, bad := s.findSlave(op.ID)
	switch {
	case n == 0:
		return bad
	case r == nil:
		return nil
	case r.State == SlaveGone:
		return refuse(offer.ReasonSlaveGone, "slave %s: is gone", op.ID)
	}
	s.slaves.Delete(n)
	return nil
}

func (s *State) markDrained(op *SlaveDrained) *offer.Refusal {
	_, r, bad := s.findSlave(op.ID)
	if bad != nil {
		return bad
	}
	if r.Drain == nil && r.State != SlaveGone {
		return refuse(offer.ReasonInvalidField, "slave %s: is not draining", op.ID)
	}
	return s.changeSlave(op.ID, func(r *SlaveRecord) { r.Drained = true })
}

func (s *State) pruneSlaves(op *PruneSlaves) *offer.Refusal {
	if len(op.IDs) > MaxPrune {
		return refuse(offer.ReasonTooLarge, "prune: %d ids are more than the allowed %d", len(op.IDs), MaxPrune)
	}
	for _, id := range op.IDs {
		n, r, _ := s.findSlave(id)
		if r == nil || r.State == SlaveAdmitted {
			continue
		}
		s.slaves.Delete(n)
		if r.State == SlaveGone {
			s.rememberGone(n)
		}
	}
	return nil
}

func (s *State) admitFramework(op *AdmitFramework) Result {
	f := op.Framework
	f.Roles = slices.Clone(f.Roles)
	if len(f.Roles) == 0 {
		f.Roles = []string{resource.AnyRole}
	}
	if bad := offercheck.ValidateFramework(&f); bad != nil {
		return resultOf(bad)
	}
	if f.Capabilities.Has(offer.StandBy) {
		if same := s.findStandByFramework(&f); same != "" {
			return Result{Framework: same}
		}
	}
	if s.frameworks.Len() >= MaxFrameworks {
		return resultOf(refuse(offer.ReasonLimitReached, "frameworks: %d are on record, the most that is allowed", MaxFrameworks))
	}
	s.header.NextFramework++
	f.ID = frameworkID(s.header.NextFramework)
	s.frameworks.Set(s.header.NextFramework, &FrameworkRecord{Framework: f, Connected: true, Remaining: f.FailoverTimeout, Instance: op.Instance})
	return Result{Framework: f.ID}
}

// findStandByFramework returns the framework with standby instances that has f's name and
// principal, or "".
func (s *State) findStandByFramework(f *offer.Framework) (id offer.FrameworkID) {
	s.frameworks.Scan(func(_ uint64, r *FrameworkRecord) bool {
		if other := &r.Framework; other.Capabilities.Has(offer.StandBy) && other.Name == f.Name && other.Principal == f.Principal {
			id = other.ID
		}
		return id == ""
	})
	return id
}

func (s *State) findFramework(id offer.FrameworkID) (uint64, *FrameworkRecord, *offer.Refusal) {
	n, ok := FrameworkNumber(id)
	if !ok || n > s.header.NextFramework {
		return 0, nil, refuse(offer.ReasonUnknownID, "framework %.40q: was never admitted", id)
	}
	if r, ok := s.frameworks.Get(n); ok {
		return n, r, nil
	}
	return n, nil, refuse(offer.ReasonFrameworkCompleted, "framework %s: is retired", id)
}

func (s *State) updateFramework(op *UpdateFramework) *offer.Refusal {
	n, r, bad := s.findFramework(op.Framework.ID)
	if bad != nil {
		return bad
	}
	f := op.Framework
	f.Roles = slices.Clone(f.Roles)
	if len(f.Roles) == 0 {
		f.Roles = []string{resource.AnyRole}
	}
	if bad := offercheck.ValidateFramework(&f); bad != nil {
		return bad
	}
	adoptable := r.Framework.Principal == "" && s.Level() >= AdoptLevel
	if f.Principal != r.Framework.Principal && !adoptable {
		return refuse(offer.ReasonPrincipalChanged, "framework %s: principal is %q and cannot become %q", f.ID, r.Framework.Principal, f.Principal)
	}
	hasStandbys := r.Framework.Capabilities.Has(offer.StandBy)
	if hasStandbys != f.Capabilities.Has(offer.StandBy) || hasStandbys && f.Name != r.Framework.Name {
		return refuse(offer.ReasonInvalidField, "framework %s: name %q and whether instances stand by (%v) cannot change", f.ID, r.Framework.Name, hasStandbys)
	}
	next := *r
	next.Framework = f
	next.Remaining = min(next.Remaining, f.FailoverTimeout)
	if next.Connected {
		next.Remaining = f.FailoverTimeout
	}
	s.frameworks.Set(n, &next)
	return nil
}

func (s *State) countDown(op *CountDown) *offer.Refusal {
	if len(op.Frameworks) > MaxCountDown {
		return refuse(offer.ReasonTooLarge, "count down: %d frameworks are more than the allowed %d", len(op.Frameworks), MaxCountDown)
	}
	for _, c := range op.Frameworks {
		n, r, bad := s.findFramework(c.ID)
		if bad != nil {
			continue // retired meanwhile
		}
		next := *r
		next.Connected, next.Remaining = c.Remaining < 0, c.Remaining
		if next.Connected {
			next.Remaining = r.Framework.FailoverTimeout
		}
		s.frameworks.Set(n, &next)
	}
	return nil
}

func (s *State) removeFramework(op *RemoveFramework) *offer.Refusal {
	n, r, bad := s.findFramework(op.ID)
	if n == 0 {
		return bad
	}
	if r != nil {
		s.frameworks.Delete(n)
		s.dropStore(n)
	}
	return nil
}

// ValidateRole checks a SetRole against the role's record, which may be nil, and returns the next
// record.
func ValidateRole(op *SetRole, old *RoleRecord) (RoleRecord, *offer.Refusal) {
	next := RoleRecord{Role: op.Role, Weight: DefaultWeight}
	if old != nil {
		next = *old
	}
	if err := resource.ValidateRole(op.Role); err != nil {
		return next, refuse(offer.ReasonInvalidField, "%v", err)
	}
	if op.Weight != nil {
		if *op.Weight <= 0 || *op.Weight > resource.Units(1_000_000) {
			return next, refuse(offer.ReasonInvalidField, "weight of role %s: %v must be above 0 and at most %d", op.Role, *op.Weight, 1_000_000)
		}
		next.Weight = *op.Weight
	}
	if op.Guarantee != nil {
		if bad := offercheck.ValidateQuantities("guarantee of role "+op.Role, *op.Guarantee); bad != nil {
			return next, bad
		}
		next.Guarantee = *op.Guarantee
	}
	if op.Limit != nil {
		if bad := offercheck.ValidateQuantities("limit of role "+op.Role, *op.Limit); bad != nil {
			return next, bad
		}
		next.Limit = *op.Limit
	}
	for _, l := range next.Limit {
		if g := next.Guarantee.Get(l.Name); g > l.Amount {
			return next, refuse(offer.ReasonInvalidField, "quota of role %s: guarantee %s:%v must not be above its limit %v", op.Role, l.Name, g, l.Amount)
		}
	}
	return next, nil
}

// DefaultWeight is the weight of a role without a record, in thousandths.
const DefaultWeight resource.Scalar = 1000

func (s *State) setRole(op *SetRole) *offer.Refusal {
	old, _ := s.roles.Get(op.Role)
	next, bad := ValidateRole(op, old)
	if bad != nil {
		return bad
	}
	return s.putRole(next, old == nil)
}

// putRole stores a role's record, or deletes it if it has only defaults.
func (s *State) putRole(next RoleRecord, isNew bool) *offer.Refusal {
	if next.Default() {
		s.roles.Delete(next.Role)
		return nil
	}
	if isNew && s.roles.Len() >= MaxRoles {
		return refuse(offer.ReasonLimitReached, "roles: %d are configured, the most that is allowed", MaxRoles)
	}
	s.roles.Set(next.Role, &next)
	return nil
}
