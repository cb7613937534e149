package launcher_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// These tests hold rule F9 of the simulator. A workflow "w" has the clean-up "undo" and the child "mid",
// which has the child "step". They are judged by the processes on the machines alone.

func simulatedCall(id, name string, change func(*launcher.Task)) launcher.Task {
	t := launcher.Task{Task: offer.Task{ID: offer.TaskID(id), Name: name, Function: name, Resources: resource.Must("cpus:1;mem:32")}}
	change(&t)
	return t
}

// startWorkflows returns a fleet that runs such workflows, whose tasks are all changed alike. With
// midFails, "mid" fails while its step runs, and so does the workflow.
func startWorkflows(t *testing.T, seed uint64, midFails bool, change func(*launcher.Task)) *fleet {
	child := func(name string) envelope.Child {
		text, err := json.Marshal(simulatedCall(name, name, change))
		require.NoError(t, err)
		return envelope.Child{Key: name, Task: text}
	}
	resumed := map[string]bool{}
	cluster := frameworktest.Config{Seed: seed,
		Runs: func(_ *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
			if task.Name == "step" {
				return time.Hour, offer.Exit{}
			}
			return 100 * time.Millisecond, offer.Exit{}
		},
		Results: func(task *offer.Task) ([]byte, bool) {
			id, _, _ := strings.Cut(string(task.ID), ".")
			r := envelope.Report{Kind: envelope.Suspended}
			switch {
			case task.Name == "undo" || task.Name == "step":
				return nil, true
			case resumed[id]:
				return envelope.Report{Kind: envelope.Error, Text: "failed", Permanent: true}.Encode(), false
			case task.Name == "w":
				r.Cleanup = new(child("undo"))
				require.NoError(t, r.SetChildren([]envelope.Child{child("mid")}))
			default:
				require.NoError(t, r.SetChildren([]envelope.Child{child("step")}))
				if midFails {
					r.Wait = &envelope.Wait{ID: "nap", For: 20 * time.Second}
				}
			}
			resumed[id] = true
			return r.Encode(), false
		}}
	x := &fleet{Cluster: frameworktest.New(t, cluster), t: t}
	for i := range 2 {
		x.l = append(x.l, x.launcher())
		x.f = append(x.f, x.Start(framework.Config{Name: "jobs", StandBy: true}, x.l[i]))
		x.Until(time.Minute, func() bool { return x.l[0].Session() != nil })
	}
	return x
}

// earlyCleanups names the clean-ups that began while another process of their workflow ran, or before one.
func earlyCleanups(processes []frameworktest.Process) (early []string) {
	workflowOf := func(p frameworktest.Process) string {
		id := string(p.Task.ID) + "."
		return id[:strings.IndexAny(id, ":.")]
	}
	for _, undo := range processes {
		for _, p := range processes {
			isStep := undo.Task.Name == "undo" && p.Task.Name != "undo" && workflowOf(p) == workflowOf(undo)
			if isStep && (p.Ended.IsZero() || p.Ended.After(undo.Began)) {
				early = append(early, fmt.Sprint(undo.Task.ID, " before ", p.Task.ID))
			}
		}
	}
	return early
}

// cancelDuringCut returns how long after the cancellation the clean-up began.
func cancelDuringCut(t *testing.T, cut time.Duration, change func(*launcher.Task)) (delay time.Duration, early []string) {
	x := startWorkflows(t, 1, false, change)
	require.NoError(t, x.submit(0, simulatedCall("w", "w", change)))
	x.Until(time.Minute, func() bool { return len(x.runs("step")) == 1 })
	x.Run(time.Second)
	x.CutSlave(x.runs("step")[0].Slave, cut)
	cancelled := x.Now()
	require.NoError(t, x.call(0, launcher.Request{Cancel: "w"}).err)
	require.Equal(t, offer.Killed, x.wait(0, "w").State)
	require.Equal(t, cut > time.Hour && len(earlyCleanups(x.f[0].Processes())) > 0, strings.Contains(x.wait(0, "w:mid:step").Message, "may still run"))
	return x.runs("undo")[0].Began.Sub(cancelled), earlyCleanups(x.f[0].Processes())
}

func TestCleanupOrder_DuringACut(t *testing.T) {
	t.Parallel()
	plain := func(*launcher.Task) {}
	_, early := cancelDuringCut(t, 4*time.Second, plain)
	require.Empty(t, early)

	delay, early := cancelDuringCut(t, 2*time.Hour, plain)
	require.NotEmpty(t, early, "an attempt that is given up may still run, which also shows that the rule can fail")
	require.Greater(t, delay, 5*time.Minute)
	require.Less(t, delay, 7*time.Minute)

	delay, early = cancelDuringCut(t, 2*time.Hour, func(t *launcher.Task) { t.Task.Lease = 30 * time.Second })
	require.Empty(t, early, "a lease prevents that")
	require.Less(t, delay, 2*time.Minute)
}

// No attempt is given up here, so the rule has no exception.
func TestCleanupOrder_UnderFaults(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	patient := func(t *launcher.Task) { t.Unreachable = &launcher.Unreachable{Replace: launcher.Wait} }
	cleanups := 0
	for seed := range uint64(6) {
		x := startWorkflows(t, seed+1, seed%2 == 0, patient)
		const workflows = 8
		for i := range workflows {
			w := simulatedCall(fmt.Sprint("w", i), "w", patient)
			w.Deadline = time.Duration(10+10*i) * time.Second
			require.NoError(t, x.submit(0, w))
		}
		for i := range workflows {
			x.After(time.Duration(8+10*i)*time.Second, func() { x.CutSlave(x.Random().IntN(4), 15*time.Second) })
		}
		x.After(32*time.Second, x.f[0].Kill)
		x.Trouble(90 * time.Second)
		for i := range workflows {
			require.Error(t, x.wait(1, fmt.Sprint("w", i)).Err())
		}
		require.Empty(t, earlyCleanups(x.f[0].Processes()), "seed %d", seed+1)
		cleanups += len(x.runs("undo"))
	}
	require.Greater(t, cleanups, 30)
}
