package offercheck_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestValidateDemand(t *testing.T) {
	for field, spoil := range map[string]func(*offer.Demand, *offer.Unit){
		"":                             func(*offer.Demand, *offer.Unit) {},
		"ID":                           func(d *offer.Demand, _ *offer.Unit) { d.ID = "" },
		"Role":                         func(d *offer.Demand, _ *offer.Unit) { d.Role = "a//b" },
		"Age":                          func(d *offer.Demand, _ *offer.Unit) { d.Age = -1 },
		"Placement":                    func(d *offer.Demand, _ *offer.Unit) { d.Placement = 9 },
		"Units: has 1025":              func(d *offer.Demand, _ *offer.Unit) { d.Units = make([]offer.Unit, offer.MaxUnits+1) },
		"Units: the demand has":        func(_ *offer.Demand, u *offer.Unit) { u.Roles = []string{strings.Repeat("r", offer.MaxDemandBytes)} },
		"Units[0].Resources: is empty": func(_ *offer.Demand, u *offer.Unit) { u.Resources = nil },
		"Units[0].Resources":           func(_ *offer.Demand, u *offer.Unit) { u.Resources = resource.Resources{{Name: "cpus", Scalar: -1}} },
		"Units[0].Ports":               func(_ *offer.Demand, u *offer.Unit) { u.Ports = offer.MaxUnitPorts + 1 },
		"Units[0].Roles":               func(_ *offer.Demand, u *offer.Unit) { u.Roles = []string{""} },
		"Units[0].Slave":               func(_ *offer.Demand, u *offer.Unit) { u.Slave = "a/b" },
		"Units[0].Constraints[0]": func(_ *offer.Demand, u *offer.Unit) {
			u.Constraints = []offer.Constraint{{Attribute: "a", Op: offer.Matches, Value: "("}}
		},
		"Units[0].Spread[0]:":    func(_ *offer.Demand, u *offer.Unit) { u.Spread = []offer.Spread{{Max: 1}} },
		"Units[0].Spread[0].Max": func(_ *offer.Demand, u *offer.Unit) { u.Spread = []offer.Spread{{Of: offer.OfZone, Max: -1}} },
		"Units[0].Spread[0].Taken[0].Count": func(_ *offer.Demand, u *offer.Unit) {
			u.Spread = []offer.Spread{{Of: offer.OfZone, Taken: []offer.SpreadCount{{Count: -1}}}}
		},
	} {
		d := offer.Demand{ID: "d", Units: []offer.Unit{{Resources: resource.Must("cpus:1"), Count: 1}}}
		spoil(&d, &d.Units[0])
		bad := offercheck.ValidateDemand(&d)
		if field == "" {
			require.Nil(t, bad)
			continue
		}
		require.NotNil(t, bad, field)
		require.True(t, strings.HasPrefix(bad.Message, field), "%s: %s", field, bad.Message)
	}
}
