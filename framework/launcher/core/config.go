package core

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Config of a Core. The zero value is meaningful.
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
	// Work bounds how many tasks one Step looks for a place for; the rest is for the next. Defaults to 5,000.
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

// Validate reports the first field with a value that is not allowed.
func (cfg Config) Validate() error {
	for i, r := range cfg.Roles {
		if err := resource.ValidateRole(r); err != nil {
			return invalidField(fmt.Sprintf("Config.Roles[%d]", i), quoteShort(r), err.Error())
		}
		if slices.Contains(cfg.Roles[:i], r) {
			return invalidField(fmt.Sprintf("Config.Roles[%d]", i), quoteShort(r), "must not repeat")
		}
	}
	if cfg.Policy > Pack {
		return invalidField("Config.Policy", uint8(cfg.Policy), "must be Spread, BestFit or Pack (1 to 3), or 0 for Spread")
	}
	if cfg.Retry.MaxMemory != 0 { // admission checks only what a task itself asks for
		return invalidField("Config.Retry.MaxMemory", cfg.Retry.MaxMemory, "must be 0; set it in the Retry of a task or a group")
	}
	if err := cfg.Retry.validate("Config.Retry"); err != nil {
		return err
	}
	if err := cfg.Unreachable.validate("Config.Unreachable"); err != nil {
		return err
	}
	if cfg.Gather > time.Minute {
		return invalidField("Config.Gather", cfg.Gather, "must be at most 1m")
	}
	for _, f := range []struct {
		name  string
		value time.Duration
	}{{"Hold", cfg.Hold}, {"Refuse", cfg.Refuse}, {"ReviveEvery", cfg.ReviveEvery}, {"KillAgain", cfg.KillAgain}, {"Silence", cfg.Silence}} {
		if f.value < 0 || f.value > maxTime {
			return invalidField("Config."+f.name, f.value, "must be from 0 to a year, 0 for the default")
		}
	}
	for _, f := range []struct {
		name         string
		value, limit int
	}{{"MaxTasks", cfg.MaxTasks, 10_000_000}, {"MaxGroup", cfg.MaxGroup, 100_000}, {"MaxDeclared", cfg.MaxDeclared, offer.MaxDemands},
		{"Work", cfg.Work, 1_000_000}, {"Look", cfg.Look, 1_000_000}} {
		if f.value < 0 || f.value > f.limit {
			return invalidField("Config."+f.name, f.value, fmt.Sprintf("must be 1 to %d, or 0 for the default", f.limit))
		}
	}
	return nil
}

// defaultRoles is shared, because each task's validation needs the defaults. It is never changed.
var defaultRoles = []string{resource.AnyRole}

func (cfg Config) withDefaults() Config {
	if len(cfg.Roles) == 0 {
		cfg.Roles = defaultRoles
	}
	cfg.Policy = cmp.Or(cfg.Policy, Spread)
	cfg.Gather = cmp.Or(cfg.Gather, 10*time.Millisecond)
	cfg.Hold = cmp.Or(cfg.Hold, 10*time.Second)
	cfg.Refuse = cmp.Or(cfg.Refuse, 10*time.Second)
	cfg.ReviveEvery = cmp.Or(cfg.ReviveEvery, time.Second)
	cfg.KillAgain = cmp.Or(cfg.KillAgain, 10*time.Second)
	cfg.Silence = cmp.Or(cfg.Silence, time.Minute)
	cfg.MaxTasks = cmp.Or(cfg.MaxTasks, 200_000)
	cfg.MaxGroup = cmp.Or(cfg.MaxGroup, 1_000)
	cfg.MaxDeclared = cmp.Or(cfg.MaxDeclared, 4_096)
	cfg.Work = cmp.Or(cfg.Work, 5_000)
	cfg.Look = cmp.Or(cfg.Look, 64)
	return cfg
}

func (cfg *Config) hasRole(role string) bool {
	return slices.Contains(cfg.Roles, role) || cfg.JoinRoles && resource.ValidateRole(role) == nil
}

// roleRule says which roles hasRole accepts.
func (cfg *Config) roleRule(role string) string {
	if cfg.JoinRoles {
		return fmt.Sprintf("must be a valid name of a role: %v", resource.ValidateRole(role))
	}
	return fmt.Sprintf("must be one of %q, unless the launcher's program adds it to Core.Roles or sets Core.JoinRoles", cfg.Roles)
}

// full returns the refusal for tasks beyond MaxTasks.
func (cfg *Config) full(n int) *offer.Refusal {
	return offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("launcher: Config.MaxTasks %d: %d more tasks are too many", cfg.MaxTasks, n))
}
