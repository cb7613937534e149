package registry

import "github.com/meros-project/meros/offer"

// SetPreempt sets what a role may reclaim from other roles.
type SetPreempt struct {
	Role string
	Mode offer.PreemptMode
}

// OpKind implements Op.
func (*SetPreempt) OpKind() OpKind { return OpSetPreempt }

// ValidatePreempt checks a SetPreempt against the role's record, which may be nil, and returns the next record.
func ValidatePreempt(op *SetPreempt, old *RoleRecord) (RoleRecord, *offer.Refusal) {
	next, bad := ValidateRole(&SetRole{Role: op.Role}, old)
	if bad == nil && op.Mode > offer.PreemptShare {
		bad = refuse(offer.ReasonInvalidField, "preempt mode of role %s: %v is not known (allowed: none, guarantee, share)", op.Role, op.Mode)
	}
	next.Preempt = op.Mode
	return next, bad
}

func (s *State) setPreempt(op *SetPreempt) *offer.Refusal {
	old, _ := s.roles.Get(op.Role)
	next, bad := ValidatePreempt(op, old)
	if bad != nil {
		return bad
	}
	return s.putRole(next, old == nil)
}
