package core

// The variables by which the members of a group find each other. A command asks for one by having
// it in its environment with an empty value, and each attempt gets the value at its launch.
const (
	// HostsVariable lists the host of each member, separated by commas. A task that is in no group
	// gets its own host.
	HostsVariable = "MEROS_HOSTS"
	// LeaderVariable is HOST:PORT of the first member: its slave's address and the first of its Ports.
	LeaderVariable = "MEROS_LEADER"
	// KeyVariable is a random secret that only the members of one attempt share.
	KeyVariable = "MEROS_GROUP_KEY"
)
