package launcher

import (
	"github.com/meros-project/meros/framework/launcher/core"
)

// A Task is one thing to run, with its placement and retry rules. Only the field Task is required.
//
//	Task           offer.Task      ID, Resources, and a Command, Function or Executor
//	After          []string        IDs that must finish first; needs Config.Store
//	Priority       int             higher ones are placed first
//	Preempt        bool            displace lower priorities of the same role
//	Borrow         bool            run on idle reserved room if there is no other
//	Patient        bool            lend the reserved room while the start is far off
//	Retry          *Retry          which failures and losses are retried
//	Backoff        string          tasks of one name share a retry delay
//	Lineage        string          tasks that retry the same work under new IDs
//	LastRetry      bool            the last of its lineage, which waits for another slave
//	Unreachable    *Unreachable    when to replace a task on a silent slave
//	Role           string          the role whose offers it uses
//	AcceptedRoles  []string        whose reservations it may use
//	Policy         Policy          Spread, BestFit or Pack
//	Constraints    []Constraint    conditions on the slave
//	Preferences    []Constraint    slaves to choose first, if they have room
//	Slave          offer.SlaveID   the only slave that will do
//	Set            string          tasks that constraints and Spread count together
//	Ports          int             how many ports it needs
//	Volumes        []Volume        persistent volumes
//	VolumeLabels   []resource.Label  labels of their reservation
//	VolumesOnly    bool            create the volumes, but do not run
//	Home           offer.SlaveID   the slave that already has the volumes
//	Attempts       int             attempts made before this submission
//	Process        *Process        a command's working directory and output files
//	Start          time.Time       the earliest start; this and the following need Config.Store
//	AfterAny       []string        jobs that must have ended first
//	AfterFailure   []string        jobs that must have failed first
//	Held           bool            wait for Release
//	Headers        map             given to each attempt of a function
//	Limit          *Limit          at most so many of a key at once, or in a period
//	Heartbeat      time.Duration   fails a function that gives no sign of life
//	Array          *Array          run once for each index of a range
//	Deadline       time.Duration   limits the whole job, with its waiting and retries
//
// [core.Task] has the details and defaults: go doc framework/launcher/core.Task.
type Task = core.Task

// A Group is a gang: its Tasks start together or not at all, and are retried together. It has an ID,
// and Priority, Preempt, Retry, Backoff and After as a Task has. See [core.Group].
type Group = core.Group

// A Retry says how many Failures and Losses are retried, whether a Finished task restarts, and how
// the delay grows from First by Factor up to Max. See [core.Retry].
type Retry = core.Retry

// An Outcome is an event of a Task or a Group: its Kind, the attempt (Placed) and the cluster's
// Status. See [core.Outcome].
type Outcome = core.Outcome

// Further aliases. Each link leads to the documentation of the type's fields and methods.
type (
	// Volume is a task's persistent directory, with a Path and a Size. See [core.Volume].
	Volume = core.Volume
	// Constraint compares a slave's Field with Value by Op. See [core.Constraint].
	Constraint = core.Constraint
	// Operator is the comparison of a Constraint. See [core.Operator].
	Operator = core.Operator
	// Policy chooses among the slaves that could take a task. See [core.Policy].
	Policy = core.Policy
	// Unreachable says when to Replace a task whose slave does not answer. See [core.Unreachable].
	Unreachable = core.Unreachable
	// Limit allows the tasks of one Key to have so many Running, and so many Starts Per period. See
	// [core.Limit].
	Limit = core.Limit
	// Array is the indexes from First to Last by Step, of which Parallel may run at once. See
	// [core.Array].
	Array = core.Array
	// Process gives a command a working Directory, and files for Stdout and Stderr. See [core.Process].
	Process = core.Process
	// Placed says where an attempt was launched. See [core.Placed].
	Placed = core.Placed
	// Kind is the type of an Outcome. See [core.Kind].
	Kind = core.Kind
	// Waiting is a waiting Task, with the reason in Why. See [core.Waiting].
	Waiting = core.Waiting
)

// The policies.
const (
	Spread  = core.Spread
	BestFit = core.BestFit
	Pack    = core.Pack
)

// The operators of constraints, by Marathon's names.
const (
	Unique  = core.Unique
	Cluster = core.Cluster
	GroupBy = core.GroupBy
	Like    = core.Like
	Unlike  = core.Unlike
	MaxPer  = core.MaxPer
	Is      = core.Is
)

// Fields of constraints that are not attributes.
const (
	FieldHostname = core.FieldHostname
	FieldRegion   = core.FieldRegion
	FieldZone     = core.FieldZone
	FieldCPUs     = core.FieldCPUs
)

// The kinds of outcomes.
const (
	Launching = core.Launching
	Changed   = core.Changed
	Retrying  = core.Retrying
	Replacing = core.Replacing
	Returned  = core.Returned
	Ended     = core.Ended
	Stranger  = core.Stranger
	Wiped     = core.Wiped
)

// Special values: Forever for Retry.Failures, Never for Retry.Losses, Wait for Unreachable.Replace.
const (
	Forever = core.Forever
	Never   = core.Never
	Wait    = core.Wait
)

// ParseOperator reads an operator's name, such as GROUP_BY.
func ParseOperator(name string) (Operator, error) { return core.ParseOperator(name) }
