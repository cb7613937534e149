package launchercore

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/fielderr"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// ValidateConfig reports the first field with a value that is not allowed.
func ValidateConfig(cfg core.Config) error {
	for i, r := range cfg.Roles {
		if err := resource.ValidateRole(r); err != nil {
			return invalidField(fmt.Sprintf("Config.Roles[%d]", i), fielderr.Quote(r), err.Error())
		}
		if slices.Contains(cfg.Roles[:i], r) {
			return invalidField(fmt.Sprintf("Config.Roles[%d]", i), fielderr.Quote(r), "must not repeat")
		}
	}
	if cfg.Policy > core.Pack {
		return invalidField("Config.Policy", uint8(cfg.Policy), "must be Spread, BestFit or Pack (1 to 3), or 0 for Spread")
	}
	if cfg.Retry.MaxMemory != 0 { // admission checks only what a task itself asks for
		return invalidField("Config.Retry.MaxMemory", cfg.Retry.MaxMemory, "must be 0; set it in the Retry of a task or a group")
	}
	if err := validateRetry(&cfg.Retry, "Config.Retry"); err != nil {
		return err
	}
	if err := validateUnreachable(&cfg.Unreachable, "Config.Unreachable"); err != nil {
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

func configWithDefaults(cfg core.Config) core.Config {
	if len(cfg.Roles) == 0 {
		cfg.Roles = defaultRoles
	}
	cfg.Policy = cmp.Or(cfg.Policy, core.Spread)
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

func hasRole(cfg *core.Config, role string) bool {
	return slices.Contains(cfg.Roles, role) || cfg.JoinRoles && resource.ValidateRole(role) == nil
}

// roleRule says which roles hasRole accepts.
func roleRule(cfg *core.Config, role string) string {
	if cfg.JoinRoles {
		return fmt.Sprintf("must be a valid name of a role: %v", resource.ValidateRole(role))
	}
	return fmt.Sprintf("must be one of %q, unless the launcher's program adds it to Core.Roles or sets Core.JoinRoles", cfg.Roles)
}

// refuseIfFull returns the refusal for tasks beyond MaxTasks.
func refuseIfFull(cfg *core.Config, n int) *offer.Refusal {
	return offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("launcher: Config.MaxTasks %d: %d more tasks are too many", cfg.MaxTasks, n))
}
