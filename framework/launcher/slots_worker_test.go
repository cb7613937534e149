package launcher_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const firstSlot, secondSlot offer.TaskID = warmcall.SlotPrefix + "1", warmcall.SlotPrefix + "2"

// loneWorker returns a worker that only the test gives orders. Its statuses stay in its list.
func (s *burstSite) loneWorker() *burstWorker {
	s.enqueue(s.quickCalls(s.chore, "first", 1))
	s.drain()
	p := s.newWorker(offer.Executor{}).(hostedBurstWorker).burstWorker
	p.slave = s.workers[0].slave
	return p
}

// launch starts the attempt "call" in a slot, or as a task of its own.
func (p *burstWorker) launch(id offer.TaskID, takes time.Duration) {
	t := p.site.choreOf(p.site.chore, "call", takes).Task
	if warmcall.IsSlot(id) {
		t.ID, t.Labels = id, []resource.Label{{Key: warmcall.FirstCallLabel, Value: "call"}}
	}
	require.NoError(p.site.t, p.worker.Launch(context.Background(), p.session, t))
	synctest.Wait()
}

func (p *burstWorker) ends() map[offer.TaskID]offer.State {
	synctest.Wait()
	ends := map[offer.TaskID]offer.State{}
	for _, st := range p.statuses {
		if st.State.Terminal() {
			ends[st.TaskID] = st.State
		}
	}
	return ends
}

// After a restore, a worker may get an attempt that it still runs in another task. If it missed the kill
// of either, its slave would end it with all its calls.
func TestSlots_TwoTasksWithOneAttempt(t *testing.T) {
	for name, tasks := range map[string][2]offer.TaskID{
		"slot, then task": {firstSlot, "call"},
		"task, then slot": {"call", firstSlot},
		"two slots":       {firstSlot, secondSlot},
	} {
		withBoth := func(t *testing.T, play func(*testing.T, *burstWorker)) {
			withBursts(t, frameworktest.Config{}, func(s *burstSite) {
				p := s.loneWorker()
				p.launch(tasks[0], time.Minute)
				p.launch(tasks[1], time.Minute)
				play(s.t, p)
			})
		}

		t.Run(name+"/kill", func(t *testing.T) {
			withBoth(t, func(t *testing.T, p *burstWorker) {
				want := map[offer.TaskID]offer.State{}
				for _, id := range tasks {
					require.NoError(t, p.worker.Kill(t.Context(), p.session, id, offer.KillPolicy{}))
					want[id] = offer.Killed
					require.Equal(t, want, p.ends())
				}
			})
		})
		t.Run(name+"/shutdown", func(t *testing.T) {
			withBoth(t, func(t *testing.T, p *burstWorker) {
				require.NoError(t, p.worker.Shutdown(t.Context(), p.session))
				require.Equal(t, map[offer.TaskID]offer.State{tasks[0]: offer.Killed, tasks[1]: offer.Killed}, p.ends())
			})
		})
	}
}

// The slot has been idle for far less than its limit when the next call arrives.
func TestSlots_BeginNoCallWhenTooOld(t *testing.T) {
	for age, runs := range map[time.Duration]int{warmcall.MaxSlotAge - time.Millisecond: 1, warmcall.MaxSlotAge: 0} {
		withBursts(t, frameworktest.Config{}, func(s *burstSite) {
			p := s.loneWorker()
			p.launch(firstSlot, time.Second)
			letWorkersRun(age)

			turn := warmcall.Turn{Slot: firstSlot, Number: 2, Attempt: "next"}
			next := warmcall.Entry{Kind: warmcall.Run, Turn: turn, Data: s.choreOf(s.chore, "next", quickChore).Task.Data}
			require.NoError(s.t, p.worker.Message(s.t.Context(), p.session, next.Append(nil)))
			letWorkersRun(2 * quickChore)

			require.Len(s.t, s.runsOf("next"), runs)
			require.Equal(s.t, offer.Finished, p.ends()[firstSlot])
		})
	}
}
