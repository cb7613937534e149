package queue

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/offer"
)

// The entry is as meros snapshot restore --pause-batch first wrote it.
func TestLoad_PausedRestoreFixture(t *testing.T) {
	w := newWorld(t)
	w.store[leadershipKey] = []byte(`{"Epoch":1,"Paused":true}`)
	for range 2 {
		w.lead()
		w.settle()
		require.True(t, w.q.hold.paused)
	}
}

func TestRestore_ReportsTasksWithoutJobsUntilTheyEnd(t *testing.T) {
	w := newWorld(t)
	w.store[leadershipKey] = []byte(`{"Epoch":1,"Paused":true}`)
	w.running = map[offer.TaskID]offer.Task{"a": {}, "b.2": {}}
	w.lead()
	w.step(Reported{})
	sweep := func() string {
		w.settle()
		w.out.Reset()
		w.now = w.now.Add(sweepEvery)
		w.step(Tick{})
		return w.out.String()
	}
	require.Equal(t, "jobless: [a b.2]\n", sweep())
	require.Empty(t, sweep())
	w.report("a", offer.Finished, nil)
	require.Equal(t, "jobless: [b.2]\n", sweep())
	w.stepCore(launchercore.Updated{Status: offer.Status{TaskID: "b.2", State: offer.Gone}}) // from the master
	require.Equal(t, "jobless: []\n", sweep())
}

// The store has lost the step x. If it took a later step or wait from an attempt that has seen x, no replay
// could reach that in order, and the call would be parked.
func TestRestore_WorkflowReplaysInsteadOfLeavingAGap(t *testing.T) {
	for name, c := range map[string]struct {
		lost          func(*player)
		attempt, next offer.TaskID
	}{
		"stored attempt":  {func(p *player) { p.reportLocal("a", localSuccess("x", "7")) }, "a", "a.2"},
		"adopted attempt": {func(p *player) { p.run("suspend a children=x\nfinish a:x") }, "a.2", "a.3"},
	} {
		for _, end := range []string{"children=y", "wait=w signal=s"} {
			t.Run(name+" "+end, func(t *testing.T) {
				p := runningWorkflow(t)
				p.run("save")
				c.lost(p)
				running := maps.Clone(p.running)
				p.run("restore")
				p.running, p.saved = running, nil
				p.run("pass for=20s")
				p.step(Reported{[]offer.Status{{TaskID: c.attempt, SlaveID: "s", State: offer.Running}}})
				p.settle()

				require.True(t, p.reportLocal(c.attempt, localSuccess("y", "8"))[0].Outcomes[0].Pending)
				p.run("suspend " + string(c.attempt) + " " + end)
				require.Zero(t, p.q.index.historySize(p.q.jobs["a"]))
				require.NotNil(t, p.given(c.next).Permit)
				require.Equal(t, "7", string(p.reportLocal(c.next, localSuccess("x", "7"))[0].Outcomes[0].Data))
			})
		}
	}
}
