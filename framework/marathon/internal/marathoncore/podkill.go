package marathoncore

import (
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// KilledInstance answers the deletion of a pod's instance. It has the shape of Marathon's Instance,
// which clients decode, beside the fields of the instance's status.
type KilledInstance struct {
	PodInstance
	InstanceID struct {
		ID string `json:"idString"`
	} `json:"instanceId"`
	AgentInfo struct {
		Host       string        `json:"host"`
		AgentID    offer.SlaveID `json:"agentId"`
		Region     string        `json:"region,omitempty"`
		Zone       string        `json:"zone,omitempty"`
		Attributes []string      `json:"attributes"`
	} `json:"agentInfo"`
	Tasks          map[string]killedTask `json:"tasksMap"`
	RunSpecVersion spec.Time             `json:"runSpecVersion"`
	State          struct {
		Condition   conditionName `json:"condition"`
		Since       spec.Time     `json:"since"`
		ActiveSince spec.Time     `json:"activeSince"`
	} `json:"state"`
	UnreachableStrategy *spec.Unreachable `json:"unreachableStrategy,omitempty"` // nil if it is disabled
}

type conditionName struct {
	Name string `json:"str"`
}

type killedTask struct {
	TaskID         string    `json:"taskId"`
	RunSpecVersion spec.Time `json:"runSpecVersion"`
	Status         struct {
		StagedAt    spec.Time     `json:"stagedAt"`
		StartedAt   spec.Time     `json:"startedAt"`
		Condition   conditionName `json:"condition"`
		NetworkInfo struct {
			HostName    string                    `json:"hostName"`
			HostPorts   []int                     `json:"hostPorts"`
			IPAddresses []marathontypes.IPAddress `json:"ipAddresses"`
		} `json:"networkInfo"`
	} `json:"status"`
}

// KilledInstance returns an instance of a pod as it is before a kill; false if there is none.
func (c *Core) KilledInstance(id string) (v KilledInstance, ok bool) {
	if v.PodInstance, ok = c.PodInstance(id); !ok {
		return v, false
	}
	i := c.instances[id]
	v.InstanceID.ID, v.RunSpecVersion, v.Tasks = id, i.version.at, map[string]killedTask{}
	agent := &v.AgentInfo
	agent.Host, agent.AgentID, agent.Region, agent.Zone, agent.Attributes = i.at.Hostname, i.at.Slave, i.at.Domain.Region, i.at.Domain.Zone, []string{}
	for n := range i.at.Attributes {
		agent.Attributes = append(agent.Attributes, i.at.Attributes[n].Name+":"+i.at.Attributes[n].String())
	}
	v.State.Condition.Name, v.State.Since, v.State.ActiveSince = condition(i.state), v.StatusSince, TimeOf(i.started)
	if u := i.def().UnreachableStrategy; !u.Disabled {
		v.UnreachableStrategy = &u
	}
	for _, p := range i.parts {
		t := killedTask{TaskID: p.id, RunSpecVersion: i.version.at}
		t.Status.StagedAt, t.Status.StartedAt, t.Status.Condition.Name = TimeOf(p.at.Launched), TimeOf(i.started), condition(p.state)
		network := &t.Status.NetworkInfo
		network.HostName, network.HostPorts, network.IPAddresses = p.at.Hostname, nonNil(p.ports), i.addresses()
		v.Tasks[p.id] = t
	}
	return v, true
}
