package launchercore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// The master may see a demand before it has stored the framework's new role.
func TestJoin_ATaskSaysThatItWaitsForItsRole(t *testing.T) {
	for refusal, want := range map[string]string{
		`demand "x#1": Role "a": is not among the framework's (allowed: ["*"])`: "waits for its framework to join role a",
		`demand "x#1": Units: is wrong`:                                         "Units: is wrong",
	} {
		c, err := New(core.Config{JoinRoles: true})
		require.NoError(t, err)
		task := core.Task{Role: "a", Task: offer.Task{ID: "x", Resources: resource.Must("cpus:1"), Command: &offer.Command{Value: "true"}}}
		status := offer.DemandStatus{ID: "x#1", State: offer.DemandRefused, Reason: offer.ReasonInvalidField, Message: refusal}
		for _, ev := range []Event{Subscribed{Demands: true}, Submitted{Task: task}, Tick{}, Explained{Statuses: []offer.DemandStatus{status}}} {
			c.Step(time.Unix(1e9, 0), ev, nil)
		}
		w, _ := c.Explain("x")
		require.Contains(t, w.Why, want)
	}
}

func TestJoin_LeavesARoleWithoutWork(t *testing.T) {
	c, err := New(core.Config{JoinRoles: true})
	require.NoError(t, err)
	now := time.Unix(1e9, 0)
	var joined []string
	step := func(after time.Duration, ev Event) {
		now = now.Add(after)
		for _, e := range c.Step(now, ev, nil) {
			if join, is := e.(Join); is {
				joined = join.Roles
			}
		}
	}
	submit := func(role string) {
		step(0, Submitted{Task: core.Task{Role: role,
			Task: offer.Task{ID: offer.TaskID(role), Resources: resource.Must("cpus:1"), Command: &offer.Command{Value: "true"}}}})
	}
	step(0, Subscribed{Demands: true})
	submit("busy")
	submit("idle")
	step(time.Hour, Killed{ID: "idle"})
	step(23*time.Hour, Tick{})
	require.Equal(t, []string{"busy", "idle"}, joined)
	step(24*time.Hour, Tick{})
	require.Equal(t, []string{"busy"}, joined)
	submit("idle")
	require.Equal(t, []string{"busy", "idle"}, joined)
}
