package launchercore

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// After a bad deploy every call crashes its worker, so the number of suspects never falls by itself.
func TestWorker_ManyCrashingCallsAllFail(t *testing.T) {
	c, err := New(core.Config{Gather: -1})
	require.NoError(t, err)
	w := &world{t: t, c: c, now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	var running []offer.TaskID
	failed, workers := 0, map[offer.ExecutorID]bool{}
	step := func(ev Event) {
		effects := c.Step(w.now, ev, nil)
		for c.run != nil {
			effects = c.Step(w.now, Tick{}, effects)
		}
		for _, e := range effects {
			switch e := e.(type) {
			case Accept:
				for _, task := range e.Tasks {
					running, workers[task.Executor.ID] = append(running, task.ID), true
				}
			case Tell:
				if e.Outcome.Kind == core.Ended {
					failed++
				}
			}
		}
	}
	step(Subscribed{})
	const calls = 2 * maxAlone
	for i := range calls {
		step(Submitted{Task: w.task([]string{fmt.Sprint("call-", i), "cpus:1", "warm=f"})})
	}
	var used []int
	for round := 0; round < 10 && failed < calls; round++ {
		running = nil
		clear(workers)
		step(Offered{Offers: []offer.Offer{w.offer([]string{fmt.Sprint("o-", round), "s-1", fmt.Sprint("cpus:", calls)})}})
		used = append(used, len(workers))
		for _, id := range running {
			step(Updated{Status: offer.Status{TaskID: id, SlaveID: "s-1", State: offer.Failed, Source: offer.SourceSlave,
				Reason: offer.ReasonExecutorTerminated, Exit: &offer.Exit{Code: 2}}})
		}
		require.NoError(t, c.Check())
	}
	require.Equal(t, calls, failed, "workers in each round: %v", used)
	require.LessOrEqual(t, used[1], suspectWorkers, "many suspects share workers at first")
}
