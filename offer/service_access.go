package offer

import (
	"fmt"
	"strings"
)

// A ServiceAccess says who can connect to the ports of a task. Slaves enforce it in the kernel.
type ServiceAccess uint8

// The kinds of access. A task with AccessCluster or AccessTenant is private: it has no service port,
// and runs only on slaves that filter connections.
//
// A slave that listens on one address serves a service port at its other addresses only if the task
// has AccessAnyone.
const (
	AccessDefault ServiceAccess = iota // that of the framework's admission rule, or else open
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
