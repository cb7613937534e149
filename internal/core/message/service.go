package message

import "github.com/meros-project/meros/offer"

// The messages of service discovery.

// SetReady is a framework's verdict on a task with Discovery.AwaitReady.
type SetReady struct {
	Task  offer.TaskID
	Slave offer.SlaveID
	Ready bool
}

// TaskReady passes SetReady on to the task's slave, which stores it for the next leader.
type TaskReady struct {
	Framework offer.FrameworkID
	Task      offer.TaskID
	Ready     bool
}

// ServiceState is what a slave knows about a task that has discovery info.
type ServiceState struct {
	IP    string // where the slave's ports are reached
	Up    bool   // running, healthy, up for its minimum time, and not being killed
	Ready bool   // the last TaskReady

	// Exited says that the task was up for its minimum time, and has ended unasked. Its status may
	// still wait for the disk.
	Exited bool
}

// TaskService reports a change of a task's ServiceState. It bypasses the task's status stream,
// which stalls while the framework is away.
type TaskService struct {
	Framework offer.FrameworkID
	Task      offer.TaskID
	State     ServiceState
}

// MaxFollowed is how many names one slave may follow.
const MaxFollowed = 16384

// FollowServices changes the names whose endpoints a slave receives. The master answers each
// followed name with a ServiceUpdate.
type FollowServices struct {
	Begin    bool // replaces all earlier names, and asks for a full copy with the service ports
	Follow   []string
	Unfollow []string

	Guard   *Guard          // the slave's own; nil if it has not changed
	Confirm []Confirmation  // of other slaves' guards
	Known   []offer.SlaveID // the slaves that it wants a Peer for

	HeldPorts uint64 // with Begin: DigestOfPorts of the service ports that the slave has
	// Run precedes Begin, from a slave that filters. It is above 1, and changes with the slave's
	// process and IP.
	Run           uint64
	Resume        bool // with Run: it was connected before in this Run, so a Summary is enough
	Again         bool // with Guard: it was reported before in this Run
	GuardsDiffer  *Difference
	MembersDiffer *Difference

	// Lookups is Begin from a slave that only looks up endpoints for those who dial. It serves neither
	// names nor service ports.
	Lookups bool
}

// Services updates a slave's copy of the endpoints. A leader that still waits for slaves sends
// neither Reset nor Replace, so that endpoints which it has not heard of yet stay.
type Services struct {
	Reset   bool // drop all endpoints and service ports first
	All     bool // the slave receives every name, followed or not
	More    bool // another part follows; apply them together
	Updates []ServiceUpdate
	Ports   []ServicePort

	// A message with any of these has nothing else.
	Guards    []Guard
	Confirmed []Confirmation
	Peers     []Peer
	Summary   *Summary

	KeepPorts bool // with Reset: the slave's service ports are right, and stay
	// Unheard, with Reset, has the unreachable slaves whose tasks the leader does not know. Their
	// endpoints stay, with their service ports, in each name that gets no others.
	Unheard []offer.SlaveID
}

// ServiceUpdate changes the endpoints of one name.
type ServiceUpdate struct {
	Name    string
	Exists  bool // a live task has this name, available or not
	Replace bool // drop the name's endpoints first
	Changes []EndpointChange
	Parent  bool // a live task has a name below this one
}

// EndpointChange adds or replaces an endpoint, or with Remove drops that of the same task. A removal
// with an IP is of a task that is not available, but that its peers may reach at that endpoint.
type EndpointChange struct {
	Endpoint offer.Endpoint
	Remove   bool
}

// ServicePort gives a port of every slave to a service. An empty Name releases it.
type ServicePort struct {
	Port uint16
	UDP  bool
	Name string
	// Narrow keeps the port off the addresses at which a slave itself does not listen. It is set
	// unless an instance has offer.AccessAnyone. Slaves store it.
	Narrow bool `json:",omitzero"`
}

func (*SetReady) Kind() Kind       { return KindSetReady }
func (*TaskReady) Kind() Kind      { return KindTaskReady }
func (*TaskService) Kind() Kind    { return KindTaskService }
func (*FollowServices) Kind() Kind { return KindFollowServices }
func (*Services) Kind() Kind       { return KindServices }
