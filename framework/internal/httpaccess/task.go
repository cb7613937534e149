package httpaccess

import (
	"context"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// CheckTask decides whether the caller may have a finished task run. Definitions have several ways
// to say the same thing, so nothing is decided by their fields. O names the app or job and its owner.
func CheckTask(ctx context.Context, terms access.Terms, o access.Object, t *offer.Task) error {
	o.User = t.Command.User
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
