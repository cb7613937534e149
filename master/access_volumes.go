package master

import (
	"context"
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer/access"
)

// withPermittedRoles leaves out the roles whose volumes the framework could not be offered.
func withPermittedRoles(ctx context.Context, asked message.ListVolumes) *message.ListVolumes {
	all := len(asked.Roles)
	asked.Roles = slices.DeleteFunc(slices.Clone(asked.Roles), func(role string) bool {
		return !access.Can(ctx, access.Subscribe, access.Object{Role: role})
	})
	if len(asked.Roles) < all { // hidden volumes must not count as missing
		asked.Slaves = nil
	}
	return &asked
}
