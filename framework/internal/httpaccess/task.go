package httpaccess

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/core/taskdefaults"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// Defaults returns what the policy gives the caller's job or object of a name; write is the action that
// changes it.
func Defaults(terms access.Terms, write access.Action, name string) taskdefaults.Defaults {
	d := taskdefaults.Of(terms)
	d.Role = terms.Role(write, name)
	d.User = terms.User(write, name)
	return d
}

// ConfineShared gives a tenant's task the tenant's own Shared volumes; a slave keeps them apart only by
// framework. A tenant is known by the role that the policy gives the job or object, so its members
// share. A caller without such a role is a tenant of its own. A second call changes nothing.
func ConfineShared(t *offer.Task, role, caller string) {
	tenant := "role " + role
	if role == "" {
		tenant = "principal " + caller
	}
	prefix := digest(tenant) + "-"

	t.Volumes = withSharedPrefix(t.Volumes, prefix)
	if t.Executor != nil && len(t.Executor.Volumes) > 0 {
		t.Executor = new(*t.Executor)
		t.Executor.Volumes = withSharedPrefix(t.Executor.Volumes, prefix)
	}
}

func withSharedPrefix(volumes []offer.Volume, prefix string) []offer.Volume {
	volumes = slices.Clone(volumes)
	for i, v := range volumes {
		switch {
		case v.Shared == "" || strings.HasPrefix(v.Shared, prefix):
		case len(prefix)+len(v.Shared) > offer.MaxID:
			volumes[i].Shared = prefix + digest(v.Shared)
		default:
			volumes[i].Shared = prefix + v.Shared
		}
	}
	return volumes
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:12])
}

// CheckTask decides whether the caller may have a finished task run. Definitions have several ways
// to say the same thing, so nothing is decided by their fields. O names the app or job and its owner.
func CheckTask(ctx context.Context, terms access.Terms, o access.Object, t *offer.Task) error {
	if t.Command != nil {
		o.User = t.Command.User
	}
	if err := terms.Admit(ctx, o, t, nil); err != nil {
		return err
	}
	return access.Check(ctx, access.RunAs, o)
}

// CheckRole decides whether the caller may have an app or job run in a role; write is the action that
// changes it. The framework's default role is open to all whom the policy ties to no role.
func CheckRole(ctx context.Context, terms access.Terms, write access.Action, o access.Object, role, byDefault string) error {
	if role == "" {
		role = byDefault
	}
	if role == byDefault && terms.Role(write, o.Name) == "" {
		return nil
	}
	o.Role = role
	return access.Check(ctx, access.Subscribe, o)
}
