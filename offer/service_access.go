package offer

import (
	"fmt"
	"strings"

	"github.com/meros-project/meros/offer/resource"
)

// A ServiceAccess says who can connect to the ports of a task. Slaves enforce it in the kernel.
type ServiceAccess uint8

// The kinds of access. A task with AccessCluster or AccessTenant is private: it has no service port,
// and runs only on slaves that filter connections.
const (
	AccessDefault ServiceAccess = iota // that of the framework's admission rule, or else AccessAnyone
	AccessAnyone                       // any host that can reach the task's slave
	AccessCluster                      // the tasks on slaves that filter connections
	AccessTenant                       // those of them in the task's role, or in a role below it
)

var serviceAccessNames = [...]string{"", "anyone", "cluster", "tenant"}

// String returns "anyone", "cluster", "tenant", or "" for AccessDefault.
func (a ServiceAccess) String() string {
	if a > AccessTenant {
		return itoa(int(a))
	}
	return serviceAccessNames[a]
}

// MarshalText returns String.
func (a ServiceAccess) MarshalText() ([]byte, error) { return []byte(a.String()), nil }

// UnmarshalText reads what String returns, in any letter case.
func (a *ServiceAccess) UnmarshalText(text []byte) error {
	for i, name := range serviceAccessNames {
		if strings.EqualFold(name, string(text)) {
			*a = ServiceAccess(i)
			return nil
		}
	}
	return fmt.Errorf("service access is %.40q (allowed: anyone, cluster, tenant)", text)
}

// Private reports whether only tasks of the cluster can connect.
func (a ServiceAccess) Private() bool { return a > AccessAnyone }

// Private reports whether the task's discovery info restricts who can connect.
func (t *Task) Private() bool { return t.Discovery != nil && t.Discovery.Access.Private() }

func validatePrivate(t *Task) error {
	if !t.Private() {
		return nil
	}
	d := t.Discovery
	switch ports := t.Resources.Quantities().Get(resource.Ports); {
	case d.Access > AccessTenant:
		return fmt.Errorf("discovery: access is %v (allowed: anyone, cluster, tenant)", d.Access)
	case t.Executor != nil:
		return fmt.Errorf("discovery: access is %v in a task of a custom executor (allowed: in a command or a function)", d.Access)
	case ports > resource.Units(MaxServicePorts):
		return fmt.Errorf("discovery: access is %v with %v ports (allowed: at most %d)", d.Access, ports, MaxServicePorts)
	}
	for i, p := range d.Ports {
		if p.ServicePort != 0 {
			return fmt.Errorf("discovery: ports[%d] has the service port %d (allowed: none, because access is %v)", i, p.ServicePort, d.Access)
		}
	}
	return nil
}
