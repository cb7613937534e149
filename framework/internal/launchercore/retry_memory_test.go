package launchercore

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// runOutOfMemory lets every attempt of an event's unit run out of memory, and returns what the
// attempts requested and the last outcome.
func runOutOfMemory(t *testing.T, ev Event) (sizes []string, last core.Outcome) {
	c, err := New(core.Config{Gather: -1})
	require.NoError(t, err)
	now := time.Unix(1e9, 0)
	for events := []Event{Subscribed{}, ev}; last.Kind != core.Ended; events = events[1:] {
		if len(events) == 0 {
			require.Less(t, now.Unix(), int64(1e9+100))
			now = now.Add(time.Second)
			events = []Event{Offered{Offers: []offer.Offer{{ID: offer.OfferID(fmt.Sprint(now.Unix())), SlaveID: "s", Role: "*",
				Resources: resource.Must("cpus:8;mem:8192")}}}, Tick{}}
		}
		for _, e := range c.Step(now, events[0], nil) {
			switch e := e.(type) {
			case Refused:
				t.Fatal(e.Refusal)
			case Tell:
				last = e.Outcome
			case Accept:
				for _, task := range e.Tasks {
					sizes = append(sizes, task.Resources.Mem().String())
					events = append(events, Updated{offer.Status{TaskID: task.ID, State: offer.Failed, Reason: offer.ReasonContainerLimitationMemory}})
				}
			}
		}
		require.NoError(t, c.Check())
	}
	return sizes, last
}

func hungryTask(id offer.TaskID, retry *core.Retry) core.Task {
	return core.Task{Retry: retry, Task: offer.Task{ID: id, Resources: resource.Must("cpus:1;mem:100"), Command: &offer.Command{Value: "sort"}}}
}

func TestRetry_GrowsMemory(t *testing.T) {
	task := hungryTask("a", &core.Retry{Failures: 1, MaxMemory: resource.Units(500)})
	sizes, last := runOutOfMemory(t, Submitted{Task: task})
	require.Equal(t, []string{"100", "200", "400", "500", "500"}, sizes)
	require.Equal(t, []int{3, 2}, []int{last.MemoryRetries, last.Failures})

	sizes, _ = runOutOfMemory(t, Saved{Task: &task, Progress: core.Progress{Attempts: 2, MemoryRetries: 2}})
	require.Equal(t, []string{"400", "500", "500"}, sizes)

	sizes, _ = runOutOfMemory(t, SubmittedGroup{Group: core.Group{ID: "g", Tasks: []core.Task{hungryTask("a", nil), hungryTask("b", nil)},
		Retry: &core.Retry{MaxMemory: resource.Units(300), MemoryFactor: 3}}})
	require.Equal(t, []string{"100", "100", "300", "300"}, sizes)
}

func TestRetry_RefusesBadGrowth(t *testing.T) {
	for want, retry := range map[string]core.Retry{
		"MaxMemory 4.096: must be at least the task's 100 MB": {MaxMemory: 4096},
		"MemoryFactor 1: must be from 1.1":                    {MaxMemory: resource.Units(200), MemoryFactor: 1},
		"MemoryFactor 2: must be 0 without":                   {MemoryFactor: 2},
	} {
		task := hungryTask("a", &retry)
		require.ErrorContains(t, ValidateTask(&task, core.Config{}), want)
	}
	require.ErrorContains(t, ValidateConfig(core.Config{Retry: core.Retry{MaxMemory: 1}}), "Config.Retry.MaxMemory")
}
