package message

import (
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Verb says what an operator wants.
type Verb uint8

// The verbs. Numbers are append-only.
const (
	VerbDrain Verb = 1 + iota // Slave, Drain
	VerbDeactivate
	VerbReactivate
	VerbMarkGone
	VerbTeardown // Framework
	VerbSetWeight
	VerbSetQuota
	VerbReserve // Slave, Resources as they are to be
	VerbUnreserve
	VerbCreate
	VerbDestroy
	VerbSetPreempt   // Role, Preempt
	VerbSetQuotas    // Quotas, Force: all or none
	VerbSchedule     // Windows replace the maintenance schedule
	VerbMachinesDown // Machines
	VerbMachinesUp
	VerbKill          // Framework, Task
	VerbSetTimeLimits // Role, Times
	VerbResume        // Framework, or empty for the whole cluster; Force confirms the work that ends

	VerbMarkGoneIfLost // Slave; refused if it has returned or has volumes
)

// Operate is one operator's call; only the fields that the verb names are read.
// A master does not accept it on a node connection.
type Operate struct {
	Seq       uint64
	Verb      Verb
	Slave     offer.SlaveID
	Framework offer.FrameworkID
	Drain     offer.Drain
	Role      string
	Weight    resource.Scalar // thousandths; 1000 is the default of every role
	Guarantee resource.Quantities
	Limit     resource.Quantities
	Resources resource.Resources
	Force     bool // set a quota even if the cluster, other roles or what the role consumes speak against it
	Preempt   offer.PreemptMode
	Quotas    []Quota
	Windows   []Window
	Machines  []Machine
	Task      offer.TaskID
	Times     offer.TimeLimits
}

// A Quota is one role's part of VerbSetQuotas.
type Quota struct {
	Role             string
	Guarantee, Limit resource.Quantities
}

// Operated is no longer sent. Its kind stays taken.
type Operated struct {
	Seq     uint64
	Reason  offer.Reason
	Message string
}

func (*Operate) Kind() Kind  { return KindOperate }
func (*Operated) Kind() Kind { return KindOperated }
