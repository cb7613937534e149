package access

import (
	"context"
	"slices"

	"github.com/meros-project/meros/offer/resource"
)

// VisibleResources returns resources as the caller may see them. Of what is reserved for a role that
// it can neither use nor reserve for, it sees the amounts: volumes and labels name other people's tasks.
func VisibleResources(ctx context.Context, all resource.Resources) resource.Resources {
	hidden := func(r resource.Resource) bool {
		o := Object{Role: r.Role()}
		return len(r.Reservations) > 0 && !Can(ctx, Subscribe, o) && !Can(ctx, Reserve, o)
	}
	if !slices.ContainsFunc(all, hidden) || Can(ctx, ViewFramework, Object{}) {
		return all
	}
	var out resource.Resources
	for _, r := range all {
		if hidden(r) {
			r.Volume, r.Shared, r.SharedCount, r.Reservations = nil, false, 0, slices.Clone(r.Reservations)
			for i := range r.Reservations {
				r.Reservations[i].Principal, r.Reservations[i].Labels = "", nil
			}
		}
		out = out.Add(resource.Resources{r})
	}
	return out
}
