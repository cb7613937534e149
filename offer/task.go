package offer

import (
	"time"

	"github.com/meros-project/meros/offer/resource"
)

// A Task is one thing to run: a command, a Go function of the slave's host program, or work for an executor. Exactly one of Command,
// Function and Executor is set.
type Task struct {
	ID        TaskID
	Name      string  // human-readable
	SlaveID   SlaveID // filled in by the session when the task is launched on an offer
	Resources resource.Resources
	Limits    []Limit // upper bounds above the request; empty means the request is the bound

	Command  *Command
	Function string // a name registered with slave.Supervise
	Executor *Executor
	Data     []byte // handed to the function or the executor

	Kill          KillPolicy
	MaxCompletion time.Duration // from launch; zero means no limit. A custom executor is asked to end it; see Executor.EndWithLateTask
	Labels        []resource.Label
	Image         *Image       // the root file system of a command or a function; nil means the host's
	Check         *Check       // a check whose results are only reported; nil means none
	Health        *HealthCheck // a check whose failure kills the task; nil means none
	// Lease kills the task when its slave has had no contact with a leading master for this long;
	// see Leases in the package comment. Zero means never.
	Lease   time.Duration
	Network Network
	Volumes []Volume // mounts for a command or a function
	Streams *Streams // of a command or a function; nil means output files of the slave's size, and no input
	// ShareCgroups makes a member of a LaunchGroup under the built-in executor share its requests
	// and limits with the other members that set it, so that one may use what another leaves. When
	// their memory runs out, the one that uses most is killed. Each is still measured and killed
	// separately. Mesos: LinuxInfo.share_cgroups, where it is the default.
	ShareCgroups bool
	Hostname     string        // of a command or a function, as in RFC 1123. Empty means the machine's, with a suffix on the bridge. Mesos: ContainerInfo.hostname
	Ports        []PortMapping // with NetworkBridge; the host ports must be among Resources
	Discovery    *Discovery    // nil means that service discovery uses the name, labels and ports

	// Priority decides which tasks are preempted: a Demand with Preempt displaces only lower ones
	// of its role, and other roles reclaim the lowest first.
	Priority int
	// Gang names tasks of one framework that are preempted together or not at all. Empty means none.
	Gang   string
	Budget Budget

	WorkingDir string   // absolute, in the container; empty means the image's, or the sandbox
	Rlimits    []Rlimit // the slave caps them at its own
	ShmSize    uint64   // bytes of /dev/shm; zero means the slave's default

	Secrets  []SecretRef // from the cluster's store, for a command or a function
	Resolver *Resolver   // needs an Image; nil means the host's settings

	// Endless marks a service: a task that is not meant to end. The master holds no slaves for work that
	// waits for its end, and gives it no default time limit. Its role's maximum still applies.
	// When it ends by itself, its room is kept for up to a minute for a demand; see Demand.Service.
	Endless bool `json:",omitzero"`

	// Warning is a signal before MaxCompletion, for a command or a function; nil means none.
	Warning *TimeWarning `json:",omitempty"`

	Files *Files `json:",omitempty"` // from and for the cluster's file store; nil means none

	// StopSignal asks a command or a function to end; see ParseSignal. Zero means the image's, or
	// SIGTERM.
	StopSignal int `json:",omitzero"`

	// DiskIO limits the disk traffic of a command or a function. It needs a slave with AbilityDiskIO.
	DiskIO DiskIO `json:",omitzero"`

	// Runner names the runtime of a command: an entry of slave.Config.Runners. Empty means the slave's
	// own. A tenant may name only those that its admission rule lists.
	Runner string `json:",omitzero"`

	// Principal lets a command or a function connect to the masters as a framework; see
	// framework.FromEnvironment. It needs a slave with AbilityPrincipal.
	Principal PrincipalRef `json:",omitzero"`
}

// A Command is a program to run. [NewCommand] makes one from a name and arguments.
type Command struct {
	Value       string   // with Shell: a line for `sh -c`; else the program's path or name
	Shell       bool     // runs Value with /bin/sh
	Arguments   []string // without Shell: argv, of which the first is the program's name
	Environment []Variable
	User        string // empty means the framework's
	URIs        []URI  // fetched into the sandbox before the command is started
	// SecretVariables names the entries of Environment whose values are inline secrets; see Secret.
	SecretVariables []string
}

// NewCommand returns the Command that runs a program with arguments and without a shell, as
// exec.Command does. A name without a slash is looked up in the task's PATH, on its slave.
func NewCommand(name string, args ...string) *Command {
	return &Command{Value: name, Arguments: append([]string{name}, args...)}
}

// A Variable is one entry of an environment.
type Variable struct {
	Name, Value string
}

// An Executor runs tasks of one framework on one slave. The same id with the same description is started once and shared.
type Executor struct {
	ID            ExecutorID
	Name          string
	Command       *Command
	Resources     resource.Resources // its own, beside those of its tasks
	ShutdownGrace time.Duration      // zero means the slave's default, 5 s
	Data          []byte
	Labels        []resource.Label
	// Default marks the built-in executor that runs the members of a LaunchGroup beside each other; it has no Command.
	Default bool
	Image   *Image // the root file system of a custom executor and its tasks; nil means the host's
	Network Network
	Volumes []Volume // mounts for a custom executor and its tasks
	// EndWithLateTask kills a custom executor, with all of its tasks, when one of them is still
	// running ShutdownGrace after its kill grace or its MaxCompletion. Otherwise the slave only asks
	// the executor to end the task, as Mesos does.
	EndWithLateTask bool
	Hostname        string // of a custom executor and its tasks; see Task.Hostname
	// Function is a name registered with slave.Supervise. The slave runs that function as the
	// executor, instead of a Command.
	Function string
	// IdleTimeout makes the slave shut a custom executor down when it has had no task for this long.
	// A task that arrives during the shutdown is dropped. Zero means never.
	IdleTimeout time.Duration
}

// DefaultKillGrace is the time between SIGTERM and SIGKILL. Mesos: KillPolicy.
const DefaultKillGrace = 3 * time.Second

// A KillPolicy says how a task is killed: SIGTERM, then SIGKILL to whatever is left after Grace.
type KillPolicy struct {
	Grace time.Duration // zero means DefaultKillGrace; negative means at once
	// WithinBudget, in the policy of a kill call, has the master delay the kill while the task's
	// Budget needs the task, for DefaultDrainDeadline at most. It keeps a rolling upgrade and a
	// simultaneous drain or preemption from each taking the last spare task. With it, a Grace of
	// zero means the task's own.
	WithinBudget bool `json:",omitzero"`
	// KeepRoom, in the policy of a kill call, says that an Endless task will be replaced, so the master
	// keeps its room as after a crash. With it, a Grace of zero means the task's own.
	KeepRoom bool `json:",omitzero"`
}

// Duration returns the effective grace.
func (k KillPolicy) Duration() time.Duration {
	switch {
	case k.Grace == 0:
		return DefaultKillGrace
	case k.Grace < 0:
		return 0
	}
	return k.Grace
}
