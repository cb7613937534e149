package marathon_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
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

// fillWithJobs runs jobs on all free cpus, and leaves more of them waiting.
func (s *service) fillWithJobs() *frameworktest.Framework {
	_, batch := s.submit(20, launcher.Task{Task: offer.Task{MaxCompletion: 5 * time.Hour}})
	s.c.Run(5 * time.Second)
	return batch
}

// deployed is serves for a cluster that also runs other work.
func (s *service) deployed(id string, n int) bool {
	a, _ := s.m.App(id)
	return a.TasksRunning == n && len(a.Deployments) == 0
}

func (s *service) putPod(fields string) {
	_, err := s.ask(marathon.Request{Do: marathontypes.CreatePod, Body: []byte(`{"id": "/web", ` + fields + ` "containers": [
		{"name": "a", "resources": {"cpus": 1, "mem": 32}, "exec": {"command": {"shell": "serve"}}},
		{"name": "b", "resources": {"cpus": 1, "mem": 32}, "exec": {"command": {"shell": "help"}}}]}`)})
	require.NoError(s.t, err)
}

func TestKeptRoom_AfterACrash(t *testing.T) {
	for name, create := range map[string]func(*service){
		"App": func(s *service) { s.put(map[string]any{"id": "/web", "cmd": "serve", "backoffSeconds": 10}) },
		"Pod": func(s *service) { s.putPod("") },
	} {
		t.Run(name, func(t *testing.T) {
			crashed := false
			s := serve(t, frameworktest.Config{Slaves: 2, Runs: func(r *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
				if crashed || task.Command.Value != "serve" {
					return forever(r, task)
				}
				crashed = true
				return time.Minute, offer.Exit{Code: 1}
			}})
			create(s)
			s.c.Run(10 * time.Second)
			batch := s.fillWithJobs()
			tasks, jobs := len(s.f.Processes()), len(batch.Processes())
			s.c.Until(70*time.Second, func() bool { return len(s.f.Processes()) == 2*tasks })
			require.Len(t, batch.Processes(), jobs)
		})
	}
}

func TestKeptRoom_RollingUpgradeOnAFullCluster(t *testing.T) {
	for _, over := range []float64{0, 1} {
		s := serve(t, frameworktest.Config{Slaves: 3})
		app := map[string]any{"id": "/web", "cmd": "old", "instances": 3, "constraints": [][]string{{"hostname", "UNIQUE"}},
			"upgradeStrategy": map[string]any{"minimumHealthCapacity": 0.5, "maximumOverCapacity": over}}
		s.put(app)
		s.c.Until(time.Minute, func() bool { return s.serves("/web", 3) })
		batch := s.fillWithJobs()
		app["cmd"] = "new"
		s.put(app)
		s.c.Until(2*time.Minute, func() bool { return len(s.f.Processes()) == 6 && s.deployed("/web", 3) })
		require.Len(t, batch.Processes(), 9)

		s.c.Run(10 * time.Minute)
		app["instances"] = 2 // scaling in keeps nothing
		s.put(app)
		s.c.Until(15*time.Second, func() bool { return len(batch.Processes()) == 10 })
	}
}

func TestPriority_PreemptsOnlyIfAskedTo(t *testing.T) {
	s := serve(t, frameworktest.Config{Slaves: 1})
	s.fillWithJobs()
	s.put(map[string]any{"id": "/polite", "cmd": "serve", "priority": 5})
	s.c.Run(time.Minute)
	require.Empty(t, s.f.Processes())

	s.put(map[string]any{"id": "/urgent", "cmd": "serve", "priority": 9, "preempt": true})
	s.c.Until(time.Minute, func() bool { return s.deployed("/urgent", 1) })
	s.putPod(`"priority": 9, "preempt": true, "diskIO": {"iops": 100},`)
	s.c.Until(time.Minute, func() bool { return len(s.f.Processes()) == 3 })
	require.True(t, slices.ContainsFunc(s.f.Processes(), func(p frameworktest.Process) bool { return p.Task.DiskIO.IOPS == 100 }))

	_, err := s.ask(marathon.Request{Do: marathontypes.Put, ID: "/bad", Body: []byte(`{"id": "/bad", "cmd": "x", "priority": 1000001, "diskIO": {"iops": 1}}`)})
	require.ErrorContains(t, err, "/priority")
	require.ErrorContains(t, err, "disk iops 1")
}
