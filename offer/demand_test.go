package offer_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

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
		bad := offer.ValidateDemand(&d)
		if field == "" {
			require.Nil(t, bad)
			continue
		}
		require.NotNil(t, bad, field)
		require.True(t, strings.HasPrefix(bad.Message, field), "%s: %s", field, bad.Message)
	}
}

func TestSpreadValue(t *testing.T) {
	attributes, err := offer.ParseAttributes("rack:r1;level:2.50;slots:[1-2]")
	require.NoError(t, err)
	s := &offer.Slave{Hostname: "h", Attributes: attributes}
	for want, spread := range map[string]offer.Spread{"h": {Of: offer.OfHostname}, "r1": {Attribute: "rack"}, "2.5": {Attribute: "level"},
		"[1-2]": {Attribute: "slots"}, "": {Of: offer.OfZone}} {
		got, ok := spread.Value(s)
		require.Equal(t, want, got)
		require.Equal(t, want != "", ok)
	}
}

func TestEnumText(t *testing.T) {
	var mode offer.PreemptMode
	require.NoError(t, mode.UnmarshalText([]byte("Share")))
	require.Equal(t, offer.PreemptShare, mode)
	var pull offer.PullPolicy
	require.NoError(t, pull.UnmarshalText([]byte(offer.PullIfNotPresent.String())))
	require.Equal(t, offer.PullIfNotPresent, pull)
	require.ErrorContains(t, pull.UnmarshalText([]byte("often")), "allowed: default, always, if-not-present, never")
}

func TestValidateProcess(t *testing.T) {
	require.NoError(t, offer.ValidateProcess(&offer.Task{WorkingDir: "/srv", Rlimits: []offer.Rlimit{{Name: "nofile", Soft: 1, Hard: 2}}}))
	for want, task := range map[string]offer.Task{
		"working directory": {WorkingDir: "srv"},
		"is not known":      {Rlimits: []offer.Rlimit{{Name: "cpu"}}},
		"listed twice":      {Rlimits: []offer.Rlimit{{Name: "core"}, {Name: "core"}}},
		"above the hard":    {Rlimits: []offer.Rlimit{{Name: "core", Soft: 1}}},
	} {
		require.ErrorContains(t, offer.ValidateProcess(&task), want)
	}
}
