package core

import (
	"time"
)

// Config tunes placement and retries. The zero value is meaningful.
type Config struct {
	// Roles are those of the framework. Default to "*".
	Roles []string
	// JoinRoles lets tasks name any role. The launcher then adds that role to the framework's, if the
	// access policy allows it; otherwise the task waits. Defaults to false.
	JoinRoles bool
	// Prepared means that tasks are adjusted before each launch, as by the launcher's Config.Prepare,
	// which sets it. A task's working directory, discovery info, labels, limits, stop signal and
	// resolver are then checked only at the launch. Defaults to false.
	Prepared bool
	// Policy defaults to Spread.
	Policy Policy
	// Retry is for tasks and groups without one of their own. Defaults to its zero value.
	Retry Retry
	// Unreachable is for tasks without one of their own. Defaults to its zero value.
	Unreachable Unreachable
	// Gather is how long plain offers are collected before they are matched, so that there is a
	// choice; negative: not at all. Defaults to 10 ms.
	Gather time.Duration
	// Hold is how long an incomplete group keeps the plain offers that it has found, and how long it
	// then leaves them to others. It applies only when the master does not plan for the group.
	// Defaults to 10 s.
	Hold time.Duration
	// Refuse is how long unusable offers are declined while tasks wait. Defaults to 10 s.
	Refuse time.Duration
	// ReviveEvery is the minimum interval between two revive calls. Defaults to 1 s.
	ReviveEvery time.Duration
	// KillAgain is the interval at which a kill is repeated until the task has ended. Defaults to 10
	// s.
	KillAgain time.Duration
	// Silence is how long after its launch a task without any status is reconciled. Defaults to 1
	// min.
	Silence time.Duration
	// MaxTasks bounds the tasks that wait and run. Defaults to 200,000.
	MaxTasks int
	// MaxGroup bounds the members of a group. Defaults to 1,000.
	MaxGroup int
	// MaxDeclared bounds the demands that the master is sent, at most 10,000. The roles share them
	// equally, and further tasks wait their turn. Defaults to 4,096.
	MaxDeclared int
	// Work bounds how many tasks one matching run tries to place; the rest wait for the next. Defaults to 5,000.
	Work int
	// Look is how many offers that are large enough are compared for a task before the best is
	// taken. Defaults to 64.
	Look int
	// KillStrangers kills the framework's tasks that were neither submitted nor adopted. A launcher
	// with a store always does. Defaults to false: they are only reported.
	KillStrangers bool
	// RetryUnstarted repeats an attempt that certainly never started, even if Retry.Losses is Never.
	// A launcher with a store always does. Defaults to false: such a task ends as TASK_DROPPED.
	RetryUnstarted bool
}
