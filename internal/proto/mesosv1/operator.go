package mesosv1

import (
	"encoding/json"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// AgentOf describes a slave to an operator.
func AgentOf(s *offer.Slave) *AgentInfo {
	out := &AgentInfo{Id: agent(s.ID), Hostname: &s.Hostname, Resources: ResourcesOf(s.Resources, ""), Attributes: writeAttributes(s.Attributes), Domain: domain(s.Domain),
		Checkpoint: proto.Bool(true)}
	if a := address(s.Address); a != nil {
		out.Port = a.Port
	}
	return out
}

// DrainOf tells how far a slave is drained; d may be nil.
func DrainOf(d *offer.Drain, drained bool) *DrainInfo {
	if d == nil {
		return nil
	}
	out := &DrainInfo{State: DrainState_DRAINING.Enum(), Config: &DrainConfig{MarkGone: &d.MarkGone}}
	if drained {
		out.State = DrainState_DRAINED.Enum()
	}
	if d.MaxGrace >= 0 {
		out.Config.MaxGracePeriod = &DurationInfo{Nanoseconds: proto.Int64(int64(d.MaxGrace))}
	}
	return out
}

// FrameworkOf describes a framework to an operator.
func FrameworkOf(f *offer.Framework) *FrameworkInfo {
	out := &FrameworkInfo{Id: &FrameworkID{Value: proto.String(string(f.ID))}, Name: &f.Name, User: &f.User, Roles: f.Roles, Principal: text(f.Principal),
		Hostname: text(f.Hostname), WebuiUrl: text(f.WebURL), Labels: writeLabels(f.Labels), Checkpoint: proto.Bool(!f.NoCheckpoint),
		FailoverTimeout: proto.Float64(f.FailoverTimeout.Seconds())}
	if len(f.Roles) == 1 {
		out.Role = &f.Roles[0]
	}
	for _, name := range Capabilities(f.Capabilities) {
		out.Capabilities = append(out.Capabilities, &FrameworkInfo_Capability{Type: FrameworkInfo_Capability_Type(FrameworkInfo_Capability_Type_value[name]).Enum()})
	}
	return out
}

// OfferOf shows an offer to an operator.
func OfferOf(o *offer.Offer) *Offer {
	out := writeOffer(o, Dialect{MultiRole: true, Refined: true})
	out.Resources = ResourcesOf(o.Resources, o.Role)
	return out
}

// StatusOf shows the status of a task to an operator, as its framework is told it.
func StatusOf(s *offer.Status) *TaskStatus { return writeStatus(s) }

// LabelsOf writes labels; nil if there are none.
func LabelsOf(list []resource.Label) *Labels { return writeLabels(list) }

// ResourcesOf shows resources to an operator: with a stack of reservations, and where that has at most one, also as clients from before the stacks read it.
// Role is to whom they are allotted; empty: to nobody.
func ResourcesOf(rs resource.Resources, role string) []*Resource {
	out := writeResources(rs, role, true)
	for i := range rs {
		if len(rs[i].Reservations) < 2 {
			writeReservations(out[i], &rs[i], false)
		}
	}
	return out
}

// AmountsOf writes amounts by name.
func AmountsOf(q resource.Quantities) map[string]*Value_Scalar {
	out := map[string]*Value_Scalar{}
	for _, x := range q {
		out[x.Name] = writeScalar(x.Amount)
	}
	return out
}

// Answers is the type of the answer to a call that reads.
func (x OperatorCall_Type) Answers() *OperatorResponse_Type {
	return OperatorResponse_Type(OperatorResponse_Type_value[x.String()]).Enum()
}

// AgentCapabilities are what all slaves can do.
var AgentCapabilities = []*AgentInfo_Capability{{Type: AgentInfo_Capability_MULTI_ROLE.Enum()}, {Type: AgentInfo_Capability_HIERARCHICAL_ROLE.Enum()},
	{Type: AgentInfo_Capability_RESERVATION_REFINEMENT.Enum()}, {Type: AgentInfo_Capability_AGENT_DRAINING.Enum()},
	{Type: AgentInfo_Capability_AGENT_OPERATION_FEEDBACK.Enum()}, {Type: AgentInfo_Capability_TASK_RESOURCE_LIMITS.Enum()}}

// MasterCapabilities are the abilities of every master.
var MasterCapabilities = []*MasterInfo_Capability{{Type: MasterInfo_Capability_AGENT_UPDATE.Enum()},
	{Type: MasterInfo_Capability_AGENT_DRAINING.Enum()}, {Type: MasterInfo_Capability_QUOTA_V2.Enum()}}

// TimeOf converts a time; the zero time becomes nil.
func TimeOf(t time.Time) *TimeInfo {
	if t.IsZero() {
		return nil
	}
	return &TimeInfo{Nanoseconds: proto.Int64(t.UnixNano())}
}

// DomainOf converts a fault domain; an unknown one becomes nil.
func DomainOf(d offer.Domain) *DomainInfo { return domain(d) }

// DiscoveryOf converts a task's discovery info, which may be nil.
func DiscoveryOf(d *offer.Discovery) *DiscoveryInfo { return discoveryInfo(d) }

// OperationOf describes an operation to an operator.
func OperationOf(framework offer.FrameworkID, kind offer.OperationKind, uuid offer.UUID, status *offer.OperationStatus) *Operation {
	latest := writeOperationStatus(status)
	return &Operation{FrameworkId: &FrameworkID{Value: new(string(framework))}, AgentId: latest.AgentId, Uuid: &UUID{Value: uuid[:]}, LatestStatus: latest,
		Info: &Offer_Operation{Id: latest.OperationId, Type: Offer_Operation_Type(Offer_Operation_Type_value[kind.String()]).Enum()}}
}

// ConstraintsOf converts a framework's offer constraints.
func ConstraintsOf(byRole map[string][]offer.ConstraintGroup) *OfferConstraints {
	out := &OfferConstraints{RoleConstraints: map[string]*OfferConstraints_RoleConstraints{}}
	for role, groups := range byRole {
		all := &OfferConstraints_RoleConstraints{}
		for _, group := range groups {
			g := &OfferConstraints_RoleConstraints_Group{}
			for _, c := range group {
				g.AttributeConstraints = append(g.AttributeConstraints, writeConstraint(c))
			}
			all.Groups = append(all.Groups, g)
		}
		out.RoleConstraints[role] = all
	}
	return out
}

func writeConstraint(c offer.Constraint) *AttributeConstraint {
	s := &AttributeConstraint_Selector{Selector: &AttributeConstraint_Selector_AttributeName{AttributeName: c.Attribute}}
	for kind, of := range pseudoattributes {
		if of == c.Of {
			s.Selector = &AttributeConstraint_Selector_PseudoattributeType_{PseudoattributeType: kind}
		}
	}
	p := &AttributeConstraint_Predicate{}
	switch c.Op {
	case offer.Exists:
		p.Predicate = &AttributeConstraint_Predicate_Exists_{Exists: &AttributeConstraint_Predicate_Exists{}}
	case offer.NotExists:
		p.Predicate = &AttributeConstraint_Predicate_NotExists_{NotExists: &AttributeConstraint_Predicate_NotExists{}}
	case offer.Equals:
		p.Predicate = &AttributeConstraint_Predicate_TextEquals_{TextEquals: &AttributeConstraint_Predicate_TextEquals{Value: &c.Value}}
	case offer.NotEquals:
		p.Predicate = &AttributeConstraint_Predicate_TextNotEquals_{TextNotEquals: &AttributeConstraint_Predicate_TextNotEquals{Value: &c.Value}}
	case offer.Matches:
		p.Predicate = &AttributeConstraint_Predicate_TextMatches_{TextMatches: &AttributeConstraint_Predicate_TextMatches{Regex: &c.Value}}
	case offer.NotMatches:
		p.Predicate = &AttributeConstraint_Predicate_TextNotMatches_{TextNotMatches: &AttributeConstraint_Predicate_TextNotMatches{Regex: &c.Value}}
	}
	return &AttributeConstraint{Selector: s, Predicate: p}
}

// RawJSON returns a message in Mesos' JSON form, for use within another answer. A nil message
// gives nil.
func RawJSON(m proto.Message) json.RawMessage {
	if !m.ProtoReflect().IsValid() {
		return nil
	}
	return appendJSON(nil, m.ProtoReflect())
}

// A Message is any message of this package.
type Message = proto.Message

// QuotaInfoOf converts a guarantee to the form that quotas had before they had limits.
func QuotaInfoOf(role string, guarantee resource.Quantities) *QuotaInfo {
	out := &QuotaInfo{Role: &role}
	for _, q := range guarantee {
		out.Guarantee = append(out.Guarantee, &Resource{Name: &q.Name, Type: Value_SCALAR.Enum(), Scalar: writeScalar(q.Amount)})
	}
	return out
}
