package allocator_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// Roles that begin to take plain offers after their guarantees were borrowed share what the unlent
// guarantee leaves, in the cluster and under a limit.
func TestLend_PlainOffersLeaveUnlentRoom(t *testing.T) {
	for name, setup := range map[string]struct{ slave, limit string }{"cluster": {"cpus:16", ""}, "limit": {"cpus:64", "cpus:16"}} {
		t.Run(name, func(t *testing.T) {
			a := allocator.New(allocator.Config{})
			apply := func(ev allocator.Event) { require.NoError(t, a.Apply(time.Time{}, ev)) }
			amounts := func(text string) resource.Quantities { return resource.Must(text).Quantities() }
			offered := func() (sum resource.Resources) {
				for _, al := range a.Run(time.Time{}, nil) {
					sum = sum.Add(al.Resources)
				}
				return sum
			}
			apply(allocator.SlaveAdded{Slave: offer.Slave{ID: "s-1", Resources: resource.Must(setup.slave)}})
			apply(allocator.RoleSet{Role: "org", Limit: amounts(setup.limit), Force: true})
			apply(allocator.RoleSet{Role: "org/db", Guarantee: amounts("cpus:4"), Force: true})
			apply(allocator.RoleSet{Role: "org/web", Guarantee: amounts("cpus:6"), Lend: true, Force: true})
			apply(allocator.RoleSet{Role: "org/api", Guarantee: amounts("cpus:6"), Lend: true, Force: true})
			apply(allocator.FrameworkAdded{Framework: offer.Framework{ID: "batch", Roles: []string{"org/batch"}}})
			require.Equal(t, "cpus:12", offered().String())

			apply(allocator.FrameworkAdded{Framework: offer.Framework{ID: "web", Roles: []string{"org/web", "org/api"}}})
			require.Empty(t, offered())

			apply(allocator.Recovered{Allotment: allocator.Allotment{Framework: "batch", Role: "org/batch", Slave: "s-1", Resources: resource.Must("cpus:2")}})
			require.Equal(t, "cpus:2", offered().String())
			require.NoError(t, a.Check())
		})
	}
}
