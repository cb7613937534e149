package launchercore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

func TestRegroup_RefusesBadInputAndForgets(t *testing.T) {
	c, err := New(core.Config{})
	require.NoError(t, err)
	regroup := func(groups map[string]int) []Effect { return c.Step(time.Unix(1, 0), Regrouped{"web", groups}, nil) }

	require.ErrorContains(t, regroup(map[string]int{"zone": -1})[0].(Refused).Refusal, `groups["zone"]: Value "-1": must be a number from 1`)
	regroup(map[string]int{"hostname": 2})
	require.Equal(t, map[string]int{core.FieldHostname: 2}, c.regrouped["web"])
	regroup(nil)
	require.Empty(t, c.regrouped)
}

func TestMergeSpreads_LeavesTheLesserRoom(t *testing.T) {
	groupBy := offer.Spread{Max: 1, Taken: []offer.SpreadCount{{Value: "a", Count: 1}}}
	maxPer := offer.Spread{Max: 3, Taken: []offer.SpreadCount{{Value: "a", Count: 1}, {Value: "b", Count: 2}, {Value: "c", Count: 3}}}
	want := offer.Spread{Max: 1, Taken: []offer.SpreadCount{{Value: "a", Count: 1}, {Value: "c", Count: 1}}}
	require.Equal(t, want, mergeSpreads(groupBy, maxPer))
	require.Equal(t, want, mergeSpreads(maxPer, groupBy))
}
