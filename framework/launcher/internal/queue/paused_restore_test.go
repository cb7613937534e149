package queue

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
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
	w.stepCore(core.Updated{Status: offer.Status{TaskID: "b.2", State: offer.Gone}}) // from the master
	require.Equal(t, "jobless: []\n", sweep())
}
