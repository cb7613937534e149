package marathon_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// submit starts another framework with tasks of one cpu.
func (s *service) submit(count int, template launcher.Task) (*launcher.Launcher, *frameworktest.Framework) {
	l, err := launcher.New(launcher.Config{})
	require.NoError(s.t, err)
	f := s.c.Start(framework.Config{Name: "batch"}, l)
	for n := range count {
		t := template
		t.Task.ID, t.Task.Resources, t.Task.Command = offer.TaskID(fmt.Sprint("batch-", n)), resource.Must("cpus:1;mem:32"), &offer.Command{Value: "work", Shell: true}
		require.NoError(s.t, l.Submit(t))
	}
	return l, f
}

func TestPreemptionKeepsMinimumHealthCapacity(t *testing.T) {
	s := serve(t, frameworktest.Config{Slaves: 1})
	app := map[string]any{"id": "/web", "cmd": "serve", "instances": 2, "backoffSeconds": 1000, "upgradeStrategy": map[string]any{"minimumHealthCapacity": 0.7}}
	s.put(app)
	s.c.Until(time.Minute, func() bool { return s.serves("/web", 2) })
	app["instances"] = 4 // the budget follows, also under the next leader
	s.put(app)
	s.c.Until(time.Minute, func() bool { return s.serves("/web", 4) })
	s.f.Restart(s.next())
	s.c.Run(10 * time.Second)

	l, batch := s.submit(4, launcher.Task{Priority: 1, Preempt: true})
	s.c.Run(2 * time.Minute)
	a, _ := s.m.App("/web")
	require.Equal(t, 3, a.TasksRunning)
	require.Len(t, batch.Processes(), 1)
	require.Nil(t, a.LastTaskFailure)

	for n := range 4 {
		require.NoError(t, l.Kill(fmt.Sprint("batch-", n), nil))
	}
	s.c.Until(30*time.Second, func() bool { return s.serves("/web", 4) }) // without backoff
}

type queuedDemand struct {
	State        string
	Position     int
	Lacks        map[string]float64
	PlannedStart *time.Time
	Victims      []struct{ TaskID string }
}

// demand waits until the queue shows a demand in a state.
func (s *service) demand(state offer.DemandState) (d queuedDemand) {
	s.c.Until(time.Minute, func() bool {
		var answer struct {
			Queue []struct{ Demands []queuedDemand }
		}
		require.NoError(s.t, json.Unmarshal([]byte(s.get("/v2/queue")), &answer))
		if len(answer.Queue) == 1 && len(answer.Queue[0].Demands) == 1 {
			d = answer.Queue[0].Demands[0]
		}
		return d.State == state.String()
	})
	return d
}

func TestQueueExplainsDemands(t *testing.T) {
	s := serve(t, frameworktest.Config{Slaves: 1, Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return time.Hour, offer.Exit{} }})
	s.submit(3, launcher.Task{Task: offer.Task{MaxCompletion: 10 * time.Minute}})
	s.c.Until(time.Minute, func() bool { return s.c.Running() == 3 })
	s.put(map[string]any{"id": "/web", "cmd": "serve", "cpus": 3, "role": "db"})
	d := s.demand(offer.DemandPlanned)
	require.Equal(t, 1, d.Position)
	require.Equal(t, map[string]float64{"cpus": 2}, d.Lacks)
	require.WithinDuration(t, s.c.Now().Add(10*time.Minute), *d.PlannedStart, time.Minute)
	require.Len(t, d.Victims, 2, "the tasks that are in its way")
	require.Contains(t, d.Victims[0].TaskID, "batch-")
}
