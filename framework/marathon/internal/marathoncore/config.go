package marathoncore

import (
	"cmp"
	"fmt"
	"strings"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
)

// DefaultMaxAsked is the default of Config.MaxAsked.
const DefaultMaxAsked = 1_000

func configWithDefaults(cfg marathontypes.Config) marathontypes.Config {
	if len(cfg.Roles) == 0 {
		cfg.Roles = []string{"*"}
	}
	cfg.MinUptime = cmp.Or(cfg.MinUptime, defaultMinUptime)
	cfg.PortMin = cmp.Or(cfg.PortMin, 10_000)
	cfg.PortMax = cmp.Or(cfg.PortMax, 20_000)
	cfg.MaxVersions = cmp.Or(cfg.MaxVersions, 50)
	cfg.MaxApps = cmp.Or(cfg.MaxApps, 10_000)
	cfg.MaxInstances = cmp.Or(cfg.MaxInstances, 150_000)
	cfg.MaxDeployments = cmp.Or(cfg.MaxDeployments, 10_000)
	cfg.MaxAsked = cmp.Or(cfg.MaxAsked, DefaultMaxAsked)
	cfg.Work = cmp.Or(cfg.Work, 1_000)
	return cfg
}

// ValidateConfig reports the first field with a value that is not allowed.
func ValidateConfig(cfg marathontypes.Config) error {
	cfg = configWithDefaults(cfg)
	if len(cfg.EnvPrefix) > 100 || strings.ContainsAny(cfg.EnvPrefix, "=\x00") {
		return fmt.Errorf("marathon: Config.EnvPrefix %.40q: must have at most 100 bytes, and neither = nor a zero byte", cfg.EnvPrefix)
	}
	for _, f := range []struct {
		name              string
		value, least, max int
	}{{"PortMin", cfg.PortMin, 1, 65535}, {"PortMax", cfg.PortMax, cfg.PortMin, 65535}, {"MaxVersions", cfg.MaxVersions, 1, 10_000},
		{"MaxApps", cfg.MaxApps, 1, 1_000_000}, {"MaxInstances", cfg.MaxInstances, 1, 10_000_000}, {"MaxDeployments", cfg.MaxDeployments, 1, 100_000},
		{"MaxAsked", cfg.MaxAsked, 1, 1_000_000}, {"Work", cfg.Work, 1, 1_000_000}} {
		if f.value < f.least || f.value > f.max {
			return fmt.Errorf("marathon: Config.%s %d: must be %d to %d, or 0 for the default", f.name, f.value, f.least, f.max)
		}
	}
	return nil
}

// withVolumeRole gives an app with persistent volumes and no role one in which resources can be
// reserved, if the default role is "*".
func withVolumeRole(cfg *marathontypes.Config, a *spec.App) *spec.App {
	if a.Role == "" && cfg.Roles[0] == "*" && len(cfg.Roles) > 1 && a.Resident() {
		return a.WithRole(cfg.Roles[1])
	}
	return a
}

// allows checks what depends on the configuration.
func allows(cfg *marathontypes.Config, a *spec.App) *spec.Error {
	role, path := cmp.Or(a.Role, cfg.Roles[0]), "/acceptedResourceRoles"
	switch {
	case a.NeedsSecretSource() && !cfg.HasSecrets:
		return spec.Invalid("/secrets", "has %d, must have none but those with the source store:NAME: no source of secrets is configured", len(a.Secrets))
	case a.Resident() && role == "*" && len(cfg.Roles) == 1:
		return spec.Invalid("/role", "is *, must be another one for an app with persistent volumes: resources cannot be reserved for *, "+
			`and this Marathon has no other role; in Go, set Config.Framework.Roles to {"*", "marathon"}`)
	case a.Resident() && role == "*":
		return spec.Invalid("/role", "is *, must be another one for an app with persistent volumes, of %q: resources cannot be reserved for *", cfg.Roles)
	}
	if a.Pod != nil {
		path = "/scheduling/placement" + path
	}
	for i, r := range a.AcceptedResourceRoles {
		if r != "*" && r != role {
			return spec.Invalid(fmt.Sprintf("%s/%d", path, i), "is %q, must be * or the role of the app, which is %q", r, role)
		}
	}
	return nil
}
