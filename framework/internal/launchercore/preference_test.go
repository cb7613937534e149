package launchercore

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func preferring(id string, preferences ...core.Constraint) core.Task {
	return core.Task{Task: offer.Task{ID: offer.TaskID(id), Resources: resource.Must("cpus:1"), Command: &offer.Command{Value: "work"}}, Preferences: preferences}
}

func TestPreferences_ChooseAmongPlainOffers(t *testing.T) {
	ssd, rackA := core.Constraint{Field: "disk", Op: core.Is, Value: "ssd"}, core.Constraint{Field: "rack", Op: core.Like, Value: "a.*"}
	for _, policy := range []core.Policy{core.Spread, core.BestFit, core.Pack} {
		c, err := New(core.Config{Gather: -1, Policy: policy})
		require.NoError(t, err)
		now := time.Unix(1_000_000, 0)
		out := c.Step(now, Subscribed{}, nil)
		for _, id := range []string{"1", "2", "3", "4"} {
			out = c.Step(now, Submitted{Task: preferring(id, ssd, rackA)}, out)
		}
		var offers []offer.Offer
		for _, text := range []string{"rack:b", "rack:a1", "disk:ssd", "disk:ssd;rack:a2"} {
			attributes, err := offer.ParseAttributes(text)
			require.NoError(t, err)
			offers = append(offers, offer.Offer{ID: offer.OfferID(text), SlaveID: offer.SlaveID(text), Role: "*", Resources: resource.Must("cpus:1"), Attributes: attributes})
		}
		out = c.Step(now, Tick{}, c.Step(now, Offered{Offers: offers}, out))
		got := map[offer.TaskID]offer.OfferID{}
		for _, e := range out {
			if accept, ok := e.(Accept); ok {
				got[accept.Tasks[0].ID] = accept.Offers[0]
			}
		}
		require.Equal(t, map[offer.TaskID]offer.OfferID{"1": "disk:ssd;rack:a2", "2": "disk:ssd", "3": "rack:a1", "4": "rack:b"}, got, policy)
	}
}

// placeOnTiers offers one CPU of each slave, whose name is its attributes, and returns where the tasks go.
func placeOnTiers(t *testing.T, policy core.Policy, slaves []string, tiers []uint8, work ...Event) map[offer.TaskID]string {
	c, err := New(core.Config{Gather: -1, Policy: policy})
	require.NoError(t, err)
	now := time.Unix(1_000_000, 0)
	out := c.Step(now, Subscribed{}, nil)
	for _, e := range work {
		out = c.Step(now, e, out)
	}
	var offers []offer.Offer
	for i, text := range slaves {
		attributes, err := offer.ParseAttributes(text)
		require.NoError(t, err)
		offers = append(offers, offer.Offer{ID: offer.OfferID(text), SlaveID: offer.SlaveID(text), Role: "*",
			Resources: resource.Must("cpus:1"), Attributes: attributes, Tier: tiers[i]})
	}
	got := map[offer.TaskID]string{}
	for _, e := range c.Step(now, Tick{}, c.Step(now, Offered{Offers: offers}, out)) {
		if accept, ok := e.(Accept); ok {
			got[accept.Tasks[0].ID] = string(accept.Offers[0])
		}
	}
	return got
}

func TestTiers_ChooseAmongPlainOffers(t *testing.T) {
	ssd := core.Constraint{Field: "disk", Op: core.Is, Value: "ssd"}
	slaves, tiers := []string{"rack:a", "rack:b", "disk:ssd", "rack:c"}, []uint8{5, 2, 7, 1}
	want := map[offer.TaskID]string{"1": "disk:ssd", "2": "rack:c", "3": "rack:b"}
	tasks := []core.Task{preferring("1", ssd), preferring("2"), preferring("3")}
	for _, policy := range []core.Policy{core.Spread, core.BestFit, core.Pack} {
		got := placeOnTiers(t, policy, slaves, tiers, Submitted{Task: tasks[0]}, Submitted{Task: tasks[1]}, Submitted{Task: tasks[2]})
		require.Equal(t, want, got, policy)
		require.Equal(t, want, placeOnTiers(t, policy, slaves, tiers, SubmittedGroup{Group: core.Group{ID: "g", Tasks: tasks}}), policy)
	}
}

func TestTiers_DoNotKeepAGroupWaiting(t *testing.T) {
	bound := preferring("bound")
	bound.Constraints = []core.Constraint{{Field: "rack", Op: core.Is, Value: "b"}}
	group := SubmittedGroup{Group: core.Group{ID: "g", Tasks: []core.Task{preferring("free"), bound}}}
	got := placeOnTiers(t, core.BestFit, []string{"rack:a", "rack:b"}, []uint8{3, 0}, group)
	require.Equal(t, map[offer.TaskID]string{"free": "rack:a", "bound": "rack:b"}, got)
}

func TestPreferences_AreValidated(t *testing.T) {
	valid := core.Constraint{Field: "disk", Op: core.Is, Value: "ssd"}
	for says, list := range map[string][]core.Constraint{
		"Preferences[1].Op UNIQUE: must be IS": {valid, {Field: "rack", Op: core.Unique}},
		"Preferences[0].Field @cpus":           {{Field: core.FieldCPUs, Op: core.Is, Value: "4"}},
		"must be a regular expression":         {{Field: "rack", Op: core.Like, Value: "("}},
		"must be at most 4":                    slices.Repeat([]core.Constraint{valid}, 5),
	} {
		task := preferring("t", list...)
		require.ErrorContains(t, validatePreferences(&task, "Task", nil), says)
	}
}
