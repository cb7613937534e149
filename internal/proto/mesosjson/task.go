package mesosjson

import (
	"encoding/json"
	"net"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Task is one task. Readers expect every field to be there that has no omitempty.
type Task struct {
	ID        offer.TaskID      `json:"id"`
	Name      string            `json:"name"`
	Framework offer.FrameworkID `json:"framework_id"`
	Executor  offer.ExecutorID  `json:"executor_id"`
	Slave     offer.SlaveID     `json:"slave_id"`
	State     offer.State       `json:"state"`
	Resources json.RawMessage   `json:"resources"` // as Amounts has them: a thousand equal tasks share them
	Role      string            `json:"role"`
	Statuses  []Status          `json:"statuses"` // the newest, where Mesos has one for each state
	Labels    []Label           `json:"labels,omitempty"`
	Discovery *Discovery        `json:"discovery,omitempty"`
	Container json.RawMessage   `json:"container,omitempty"`
}

// A Label is a label of a task.
type Label struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// Labels are labels in their order; nil if there are none.
func Labels(list []resource.Label) []Label {
	if len(list) == 0 {
		return nil
	}
	out := make([]Label, len(list))
	for i, l := range list {
		out[i] = Label(l)
	}
	return out
}

// A Status is what was last said of a task.
type Status struct {
	State     offer.State `json:"state"`
	Timestamp float64     `json:"timestamp"` // seconds since 1970
	Healthy   *bool       `json:"healthy,omitempty"`
	Labels    []Label     `json:"labels,omitempty"`
	Container *Container  `json:"container_status,omitempty"`
}

// A Container says where a task is reached.
type Container struct {
	ID       *ContainerID `json:"container_id,omitempty"`
	Networks []Network    `json:"network_infos,omitempty"`
}

// A ContainerID is the id of a container.
type ContainerID struct {
	Value string `json:"value"`
}

// A Network is one that a container is in.
type Network struct {
	Addresses []Address `json:"ip_addresses"`
}

// An Address is one of a container.
type Address struct {
	Protocol string `json:"protocol"`
	IP       string `json:"ip_address"`
}

// StatusOf shows a status. Reached is the address of the slave, host:port, or only its host: containers are reached at their machine's, those behind a
// bridge by the ports that are led to them.
func StatusOf(st *offer.Status, reached string) Status {
	out := Status{State: st.State, Timestamp: Seconds(st.Time), Healthy: st.Healthy, Labels: Labels(st.Labels)}
	c := &Container{}
	if st.Container != nil {
		c.ID = &ContainerID{st.Container.ID}
	}
	host, _, err := net.SplitHostPort(reached)
	if err != nil {
		host = reached
	}
	if ip := net.ParseIP(host); ip != nil && !st.State.Terminal() {
		protocol := "IPv6"
		if ip.To4() != nil {
			protocol = "IPv4"
		}
		c.Networks = []Network{{[]Address{{protocol, host}}}}
	}
	if c.ID != nil || c.Networks != nil {
		out.Container = c
	}
	return out
}

// Seconds is a time as these endpoints write it: seconds since 1970, and 0 if there is none.
func Seconds(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMicro()) / 1e6
}

// PID is Mesos' name for a process that is reached at address, host:port. Readers refuse all of an answer that has one without a host and a port.
func PID(process, address string) string {
	if address == "" {
		address = "0.0.0.0:0"
	}
	return process + "@" + address
}
