package mesosv1

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Changes are what a call asks of a master, one after the other; none if it changes nothing. An error says what is wrong with the call.
func (c *OperatorCall) Changes() ([]message.Operate, error) {
	one := func(m message.Operate, err error) ([]message.Operate, error) {
		if err != nil {
			return nil, err
		}
		return []message.Operate{m}, nil
	}
	slave := func(v message.Verb, body interface{ GetAgentId() *AgentID }) message.Operate {
		return message.Operate{Verb: v, Slave: offer.SlaveID(body.GetAgentId().GetValue())}
	}
	body := protoreflect.Name(strings.ToLower(c.GetType().String())) // as every call has it that needs one
	if f := c.ProtoReflect().Descriptor().Fields().ByName(body); f != nil && !c.ProtoReflect().Has(f) {
		return nil, fmt.Errorf("%s: is missing", body)
	}
	switch c.GetType() {
	case OperatorCall_UPDATE_WEIGHTS:
		return c.UpdateWeights.changes()
	case OperatorCall_UPDATE_QUOTA:
		return one(c.UpdateQuota.change())
	case OperatorCall_SET_QUOTA:
		return one(c.SetQuota.GetQuotaRequest().change())
	case OperatorCall_REMOVE_QUOTA:
		return one(message.Operate{Verb: message.VerbSetQuota, Role: c.RemoveQuota.GetRole()}, nil)
	case OperatorCall_UPDATE_MAINTENANCE_SCHEDULE:
		return one(c.UpdateMaintenanceSchedule.GetSchedule().change())
	case OperatorCall_START_MAINTENANCE:
		return one(machinesChange(message.VerbMachinesDown, c.StartMaintenance.GetMachines()))
	case OperatorCall_STOP_MAINTENANCE:
		return one(machinesChange(message.VerbMachinesUp, c.StopMaintenance.GetMachines()))
	case OperatorCall_RESERVE_RESOURCES:
		if len(c.ReserveResources.GetSource()) > 0 {
			return nil, errors.New("reserve_resources.source: is set, but a reservation cannot move to another role in one step (allowed: UNRESERVE_RESOURCES first)")
		}
		return one(withResources(slave(message.VerbReserve, c.ReserveResources), "reserve_resources.resources", c.ReserveResources.GetResources()))
	case OperatorCall_UNRESERVE_RESOURCES:
		return one(withResources(slave(message.VerbUnreserve, c.UnreserveResources), "unreserve_resources.resources", c.UnreserveResources.GetResources()))
	case OperatorCall_CREATE_VOLUMES:
		return one(withResources(slave(message.VerbCreate, c.CreateVolumes), "create_volumes.volumes", c.CreateVolumes.GetVolumes()))
	case OperatorCall_DESTROY_VOLUMES:
		return one(withResources(slave(message.VerbDestroy, c.DestroyVolumes), "destroy_volumes.volumes", c.DestroyVolumes.GetVolumes()))
	case OperatorCall_DRAIN_AGENT:
		m := slave(message.VerbDrain, c.DrainAgent)
		m.Drain = offer.Drain{MaxGrace: -1, MarkGone: c.DrainAgent.GetMarkGone()}
		var err error
		if g := c.DrainAgent.GetMaxGracePeriod(); g != nil {
			m.Drain.MaxGrace, err = seconds("drain_agent.max_grace_period", float64(g.GetSeconds())+time.Duration(g.GetNanos()).Seconds())
		}
		return one(m, err)
	case OperatorCall_DEACTIVATE_AGENT:
		return one(slave(message.VerbDeactivate, c.DeactivateAgent), nil)
	case OperatorCall_REACTIVATE_AGENT:
		return one(slave(message.VerbReactivate, c.ReactivateAgent), nil)
	case OperatorCall_MARK_AGENT_GONE:
		return one(slave(message.VerbMarkGone, c.MarkAgentGone), nil)
	case OperatorCall_TEARDOWN:
		return one(message.Operate{Verb: message.VerbTeardown, Framework: offer.FrameworkID(c.Teardown.GetFrameworkId().GetValue())}, nil)
	}
	return nil, nil
}

func withResources(m message.Operate, field string, list []*Resource) (message.Operate, error) {
	var err error
	m.Resources, err = readResources(field, list)
	return m, err
}

func (u *OperatorCall_UpdateWeights) changes() (out []message.Operate, err error) {
	if len(u.GetWeightInfos()) == 0 {
		return nil, errors.New("update_weights.weight_infos: is empty")
	}
	for i, w := range u.GetWeightInfos() {
		m := message.Operate{Verb: message.VerbSetWeight, Role: w.GetRole()}
		if m.Weight, err = readScalar(w.GetWeight()); err == nil {
			err = resource.ValidateRole(m.Role)
		}
		if err != nil {
			return nil, fmt.Errorf("update_weights.weight_infos[%d]: %w", i, err)
		}
		out = append(out, m)
	}
	return out, nil
}

func (u *OperatorCall_UpdateQuota) change() (message.Operate, error) {
	m := message.Operate{Verb: message.VerbSetQuotas, Force: u.GetForce()}
	for i, config := range u.GetQuotaConfigs() {
		guarantee, err := readQuantities(config.GetGuarantees())
		if err != nil {
			return m, fmt.Errorf("update_quota.quota_configs[%d].guarantees: %w", i, err)
		}
		q := message.Quota{Role: config.GetRole(), Guarantee: guarantee}
		for _, name := range slices.Sorted(maps.Keys(config.GetLimits())) { // a limit of 0 is kept
			amount, err := readScalar(config.GetLimits()[name].GetValue())
			if err != nil {
				return m, fmt.Errorf("update_quota.quota_configs[%d].limits[%.60q]: %w", i, name, err)
			}
			q.Limit = append(q.Limit, resource.Quantity{Name: name, Amount: amount})
		}
		m.Quotas = append(m.Quotas, q)
	}
	switch len(m.Quotas) {
	case 0:
		return m, errors.New("update_quota.quota_configs: is empty")
	case 1:
		q := m.Quotas[0]
		return message.Operate{Verb: message.VerbSetQuota, Force: m.Force, Role: q.Role, Guarantee: q.Guarantee, Limit: q.Limit}, nil
	}
	return m, nil
}

// change sets the guarantee as the limit too, which is what this call means in Mesos.
func (q *QuotaRequest) change() (message.Operate, error) {
	guarantee, err := readResources("guarantee", q.GetGuarantee())
	amounts := guarantee.Quantities()
	for _, r := range guarantee {
		isPlainScalar := r.Type == resource.ScalarType && !r.Reserved() && !r.Revocable && r.Volume == nil
		if err == nil && !isPlainScalar {
			err = fmt.Errorf("guarantee: %.80q is not valid (allowed: scalars that are neither reserved nor revocable)", r.String())
		}
	}
	if err == nil && len(amounts) == 0 {
		err = errors.New("guarantee: is empty (allowed: at least one scalar resource)")
	}
	return message.Operate{Verb: message.VerbSetQuota, Role: q.GetRole(), Force: q.GetForce(), Guarantee: amounts, Limit: amounts}, err
}
