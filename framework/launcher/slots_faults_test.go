package launcher_test

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/internal/executorhost"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

var slotSeeds = flag.Int("slots.seeds", 0, "how many histories TestSlots_Histories plays")

var atMostOnce = task.Options{Warm: true, Retry: &launcher.Retry{Losses: launcher.Never}}

// Each fault strikes three times during a backlog, which has a slow call in a slot.
func TestSlots_SurviveFaults(t *testing.T) {
	for _, fault := range []struct {
		name   string
		once   bool // no call may run twice
		strike func(s *burstSite, round int)
	}{
		{"none", true, func(*burstSite, int) {}},
		{"launcher", true, func(s *burstSite, _ int) { s.restart(0) }},
		{"leader", true, func(s *burstSite, _ int) { s.KillLeader(time.Second) }},
		{"slave's process", true, func(s *burstSite, round int) { s.CrashSlave(round, time.Second) }},
		{"slave's machine", false, func(s *burstSite, round int) { s.LoseSlave(round, time.Second) }},
		{"slave's network", false, func(s *burstSite, round int) { s.CutSlave(round, 3*time.Minute) }},
		{"drain", false, func(s *burstSite, round int) { s.DrainSlave(round, time.Second) }},
		{"worker", false, func(s *burstSite, _ int) {
			isInSlots := func(p *burstWorker) bool { return !p.crashes && slices.ContainsFunc(p.open, warmcall.IsSlot) }
			s.workers[slices.IndexFunc(s.workers, isInSlots)].crashes = true
		}},
	} {
		t.Run(fault.name, func(t *testing.T) {
			t.Parallel()
			withBursts(t, frameworktest.Config{}, func(s *burstSite) {
				for round := range 3 {
					s.amidBacklog(s.chore, fmt.Sprint("slow", round), 4*time.Second)
					s.Run(time.Duration(7*round) * time.Millisecond)
					fault.strike(s, round)
					s.Run(4 * time.Minute)
					s.drain()
				}
				require.NoError(s.t, s.breaches(fault.once))
				s.Run(2 * task.DefaultIdleTimeout)
				require.Zero(s.t, s.Running(), "a slot keeps its worker")
			})
		})
	}
}

// A history has bursts of all kinds of call, cancels and takeovers, amid the simulator's faults.
func TestSlots_Histories(t *testing.T) {
	seeds := 3
	if testenv.Thorough(t) {
		seeds = 20
	}
	seeds = cmp.Or(*slotSeeds, seeds)
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			t.Parallel()
			faults := frameworktest.AllFaults &^ frameworktest.ClockFaults &^ frameworktest.TasksFailToStart
			cfg := frameworktest.Config{Seed: seed + 1, Faults: faults & frameworktest.Faults(0x9e3779b97f4a7c15*(seed+1)>>20)}
			withBursts(t, cfg, playBursts)
		})
	}
}

func playBursts(s *burstSite) {
	const trouble = 40 * time.Second
	random := s.Random()
	retried := s.chore.With(task.Options{Warm: true, Retry: &launcher.Retry{Failures: launcher.Forever}})
	var cancelled, once []string
	for burst := range 25 {
		calls := s.quickCalls(retried, fmt.Sprint("burst", burst), 80)
		slow, unwanted, single := fmt.Sprint("slow", burst), fmt.Sprint("unwanted", burst), fmt.Sprint("once", burst)
		calls = slices.Insert(calls, 40, s.choreOf(retried, slow, time.Duration(random.IntN(3000))*time.Millisecond),
			s.choreOf(retried, unwanted, time.Second), s.choreOf(s.chore.With(atMostOnce), single, quickChore))
		cancelled, once = append(cancelled, unwanted), append(once, single)

		at := time.Duration(random.Int64N(int64(trouble)))
		s.After(at, func() {
			s.l[0].Send(launcher.Request{Tasks: calls}, func(_ launcher.Result, err error) {
				for i := 0; err == nil && i < len(calls); i++ {
					s.submitted = append(s.submitted, string(calls[i].Task.ID))
				}
			})
		})
		s.After(at+time.Duration(random.IntN(600))*time.Millisecond, func() { s.send(0, launcher.Request{Cancel: unwanted}) })
		if burst%8 == 0 {
			s.After(at+time.Duration(random.IntN(400))*time.Millisecond, func() { s.restart(0) })
		}
	}
	s.amidBacklog(retried, "first", time.Second)
	s.Trouble(trouble)
	s.Run(time.Minute)

	require.NoError(s.t, s.breaches(false, slices.Concat(cancelled, once)...))
	for _, id := range once {
		require.LessOrEqual(s.t, len(s.runsOf(id)), 1, id)
	}
	before := s.results()
	s.restart(0)
	s.Run(3 * time.Minute)
	for id, r := range s.results() {
		require.Equal(s.t, before[id].Data, r.Data, "%s has got a second result", id)
	}
	require.Zero(s.t, s.Running())
}

// Each plant is a bug of a worker, which the histories' checks must notice.
func TestSlots_ChecksCatchPlantedBugs(t *testing.T) {
	for want, plant := range map[string]func(*burstSite){
		"has a foreign result": func(s *burstSite) { // a slot repeats an earlier result
			results := map[offer.TaskID][]byte{}
			s.onStatus = func(st *offer.Status) bool {
				st.Data = editEntries(st.Data, func(e *warmcall.Entry) {
					if results[e.Slot] == nil {
						results[e.Slot] = e.Data
					}
					e.Data = results[e.Slot]
				})
				return true
			}
		},
		"has run 2 times": func(s *burstSite) { // a shared status is lost, and the slot's last one does not repeat it
			s.onStatus = func(st *offer.Status) bool {
				if !hasEntryFor(st.Data, "quick-100") {
					return true
				}
				st.Data = editEntries(st.Data, func(e *warmcall.Entry) { e.Kind = warmcall.Closed })
				return st.State.Terminal()
			}
		},
		"has run twice": func(s *burstSite) { // a message is run again as the next turn
			s.onMessage = func(p *burstWorker, data []byte) bool {
				p.deliverLater(3*time.Millisecond, editEntries(data, func(e *warmcall.Entry) { e.Number++ }))
				return true
			}
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			withBursts(t, frameworktest.Config{}, func(s *burstSite) {
				plant(s)
				s.enqueue(s.quickCalls(s.chore, "quick", 200))
				require.ErrorContains(s.t, s.breaches(true), want)
			})
		})
	}
}

// Whatever becomes of the messages and shared statuses of a slot, each call runs once and uses no retry.
func TestSlots_UnreliableMessages(t *testing.T) {
	const victim = "quick-100"
	for name, x := range map[string]struct {
		attempts int
		fault    func(*burstSite)
	}{
		"lost": {2, func(s *burstSite) {
			s.onMessage = func(_ *burstWorker, data []byte) bool { return !hasEntryFor(data, victim) }
		}},
		"late": {2, func(s *burstSite) {
			s.onMessage = func(p *burstWorker, data []byte) bool {
				if hasEntryFor(data, victim) {
					p.deliverLater(warmcall.SlotIdleLimit, data)
				}
				return !hasEntryFor(data, victim)
			}
		}},
		"doubled": {1, func(s *burstSite) {
			s.onMessage = func(p *burstWorker, data []byte) bool {
				p.deliverLater(4*time.Millisecond, data)
				return true
			}
		}},
		"status left out": {1, func(s *burstSite) {
			s.onStatus = func(st *offer.Status) bool { return st.State.Terminal() || !hasEntryFor(st.Data, victim) }
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withBursts(t, frameworktest.Config{}, func(s *burstSite) {
				x.fault(s)
				s.enqueue(s.quickCalls(s.chore, "quick", 200))
				require.NoError(s.t, s.breaches(true))

				history := s.inspect(0, victim).History
				require.Len(s.t, history, x.attempts)
				require.NotEmpty(s.t, history[0].Slot)
				require.Zero(s.t, s.ended[victim].Losses+s.ended[victim].Failures)
			})
		})
	}
}

// The slot's last status repeats the result of the first job with the ID, and never gets the second.
func TestSlots_ReusedIDGetsNoEarlierResult(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		do := func(id, token string) launcher.Result {
			call, err := s.chore.Task(id, chore{Token: token})
			require.NoError(s.t, err)
			return s.soon(launcher.Request{Tasks: []launcher.Task{call}, Wait: id})
		}
		for i := 0; s.ended["again"].Placed.Slot == ""; i++ {
			require.Less(s.t, i, 10, "calls in a row get a slot")
			do("again", "old")
			s.soon(launcher.Request{Forget: "again"})
		}
		slot := s.ended["again"].Placed.Slot

		s.onMessage = func(*burstWorker, []byte) bool { return false }
		require.JSONEq(s.t, `"new@again.2"`, string(do("again", "new").Data))
		require.EqualValues(s.t, slot, s.inspect(0, "again").History[0].Slot)
	})
}

// soon is fleet.call without the pause that would let a slot close.
func (s *burstSite) soon(r launcher.Request) launcher.Result {
	a := s.send(0, r)
	for end := s.Now().Add(time.Minute); a.count == 0; s.Run(time.Millisecond) {
		require.True(s.t, s.Now().Before(end), "a request is answered")
	}
	require.NoError(s.t, a.err)
	return a.Result
}

// A bare TASK_FINISHED says only that the slot has ended, here without having begun its last call.
func TestSlots_BareEndIsNoResult(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		var slot offer.TaskID
		s.onMessage = func(_ *burstWorker, data []byte) bool {
			for e := range warmcall.Entries(data) {
				if e.Attempt == "quick-100" {
					slot = e.Slot
				}
			}
			return !hasEntryFor(data, "quick-100")
		}
		s.onStatus = func(st *offer.Status) bool {
			if st.TaskID == slot && st.State.Terminal() {
				st.Data = nil
			}
			return true
		}
		s.enqueue(s.quickCalls(s.chore, "quick", 200))
		require.NoError(s.t, s.breaches(true))
		require.Equal(s.t, 1, s.ended["quick-100"].Losses)
	})
}

// A call succeeds while no launcher leads, and then its slot ends. The master's answer to the next
// launcher lacks the result, and precedes the slave's status.
func TestSlots_ReconciledEndIsNoResult(t *testing.T) {
	for name, x := range map[string]struct {
		state offer.State
		end   func(*burstSite, job.Attempt)
	}{
		"idle": {offer.Finished, func(*burstSite, job.Attempt) {}},
		"killed": {offer.Killed, func(s *burstSite, a job.Attempt) {
			s.world.Ask(message.Operate{Verb: message.VerbKill, Framework: s.l[0].Session().ID(), Task: offer.TaskID(a.Slot)})
		}},
		"drained": {offer.Killed, func(s *burstSite, a job.Attempt) { s.DrainSlave(s.slaveOf(a), time.Minute) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withBursts(t, frameworktest.Config{}, func(s *burstSite) {
				attempt := s.leaveUnreported("victim")
				var last offer.State
				s.onStatus = func(st *offer.Status) bool {
					if string(st.TaskID) == attempt.Slot {
						last = st.State
					}
					return st.State.Terminal()
				}
				s.Run(100 * time.Millisecond)
				x.end(s, attempt)
				s.Run(3 * time.Second)
				require.Equal(s.t, x.state, last)

				s.Pause(5*time.Second, "s1", "s2")
				s.restart(0)
				s.Run(time.Minute)
				require.Zero(s.t, s.openCalls())
				require.NoError(s.t, s.breaches(true))
			})
		})
	}
}

// leaveUnreported kills the launcher when a call reaches its slot, and returns that attempt.
func (s *burstSite) leaveUnreported(id string) (attempt job.Attempt) {
	s.onMessage = func(p *burstWorker, data []byte) bool {
		for e := range warmcall.Entries(data) {
			if string(e.Attempt) == id {
				attempt = job.Attempt{Slot: string(e.Slot), Slave: string(p.slave.Slave().ID)}
			}
		}
		return true
	}
	s.enqueue(s.quickCalls(s.chore, "before", 60), []launcher.Task{s.choreOf(s.chore, id, 50*time.Millisecond)})
	for end := s.Now().Add(time.Minute); attempt.Slot == ""; s.Run(time.Millisecond) {
		require.True(s.t, s.Now().Before(end), "the test needs a call in a slot")
	}
	s.Run(30 * time.Millisecond) // the slot's earlier statuses are acknowledged
	s.f[0].Kill()
	return attempt
}

// A laggingStore takes long enough over a commit for its calls to be placed.
type laggingStore struct {
	store.Store
	site *burstSite
}

func (s laggingStore) Commit(changes []store.Change, done func(uint64, error)) {
	s.site.After(20*time.Millisecond, func() { s.Store.Commit(changes, done) })
}

// The slot of a call that the store has no room for is never launched, which says nothing about its kind.
func TestSlots_GoOnAfterAFullStore(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		st := &stuckStore{Store: store.InCluster()}
		s.cfg.Store = laggingStore{st, s}
		s.restart(0)
		store.Bind(st.Store, s.f[0].Session())
		s.soon(launcher.Request{Tasks: s.quickCalls(s.chore, "first", 1), Wait: "first-0"})

		st.full = true
		require.ErrorIs(s.t, s.submit(0, s.quickCalls(s.chore, "refused", 4)...), store.ErrFull)
		st.full = false
		s.Run(5 * time.Second)
		require.Empty(s.t, s.slots)

		s.enqueue(s.quickCalls(s.chore, "quick", 200))
		require.NoError(s.t, s.breaches(true))
		require.NotEmpty(s.t, s.slots)
	})
}

// A call that was given up with its slave is killed when that returns, also by a later leader.
func TestSlots_KillWhatWasGivenUp(t *testing.T) {
	for _, takeover := range []bool{false, true} {
		withBursts(t, frameworktest.Config{}, func(s *burstSite) {
			first := s.amidBacklog(s.chore, "slow", 20*time.Minute)
			s.CutSlave(s.slaveOf(first), 3*time.Minute)
			s.Until(3*time.Minute, func() bool { return len(s.runsOf("slow")) == 2 })
			if takeover {
				s.restart(0)
				s.Run(5 * time.Second)
				s.KillLeader(time.Second)
			}

			s.Run(4 * time.Minute)
			runs := s.runsOf("slow")
			require.Error(s.t, runs[0].stopped)
			require.NoError(s.t, runs[1].stopped)
			require.Equal(s.t, first.Slot, s.inspect(0, "slow").History[0].Slot)
		})
	}
}

func (s *burstSite) slaveOf(a job.Attempt) int {
	if string(s.world.SlaveID(0)) == a.Slave {
		return 0
	}
	return 1
}

func TestSlots_Restore(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		// At the backup, "stored" runs and "later" waits. "lost" is submitted after it.
		s.amidBacklog(s.chore, "stored", 2*time.Minute)
		s.drainExcept(1)
		s.enqueue(s.quickCalls(s.chore, "quick", 200), []launcher.Task{s.choreOf(s.chore, "later", 2*time.Minute)})
		saved := s.world.SaveSnapshot()
		require.Empty(s.t, s.runsOf("later"))
		s.Until(time.Minute, func() bool { return len(s.runsOf("later")) > 0 })
		require.NotEmpty(s.t, s.inspect(0, "later").History[0].Slot)
		confirmed := s.submitted
		lost := s.amidBacklog(s.chore, "lost", 2*time.Minute)
		s.drainExcept(3)

		s.world.RestoreSnapshot(saved)
		s.restart(0)
		s.Run(40 * time.Second)
		s.submitted = confirmed
		s.enqueue([]launcher.Task{s.choreOf(s.chore, "lost", 2*time.Minute)})
		s.drain()

		for id, r := range s.results() {
			require.NoError(s.t, r.Err(), id)
		}
		for _, id := range []string{"stored", "later", "lost"} {
			require.Len(s.t, s.runsOf(id), 1, "%s is adopted", id)
		}
		require.Equal(s.t, lost.Slot, s.inspect(0, "lost").History[0].Slot)
	})
}

// The backup has a call in a slot that has since gone on to another.
func TestSlots_CancelAfterRestoreSparesTheSlotsLaterCall(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		var saved []byte
		turns := map[offer.TaskID][]offer.TaskID{}
		s.onMessage = func(_ *burstWorker, data []byte) bool {
			if hasEntryFor(data, "before-slow-40") {
				saved = s.world.SaveSnapshot()
			}
			for e := range warmcall.Entries(data) {
				turns[e.Slot] = append(turns[e.Slot], e.Attempt)
			}
			return true
		}
		slow := s.amidBacklog(s.chore, "slow", 2*time.Minute)
		s.drainExcept(1)

		s.world.RestoreOnHold(saved)
		s.restart(0)
		s.Run(10 * time.Second)
		stale := 0
		for _, j := range s.admin(0, queue.Admin{Op: queue.List, Query: job.Query{Limit: job.MaxLimit, OldestFirst: true}}).Jobs[:60] {
			if h := s.inspect(0, j.ID).History; !j.State.Ended() && len(h) > 0 && h[0].Slot == slow.Slot {
				stale++
				require.NoError(s.t, s.call(0, launcher.Request{Cancel: j.ID}).err)
			}
		}
		require.Positive(s.t, stale)

		s.world.Resume()
		require.NoError(s.t, s.wait(0, "slow").Err())
		require.Len(s.t, s.runsOf("slow"), 1)
	})
}

// drainExcept waits until no more than n calls are open.
func (s *burstSite) drainExcept(n int) {
	open := queue.Admin{Op: queue.List, Query: job.Query{Filter: job.Filter{States: slices.DeleteFunc(job.States(), job.State.Ended)}, Limit: n + 1}}
	s.Until(time.Minute, func() bool { return len(s.admin(0, open).Jobs) <= n })
}

// Once a slave is back with another build, its old worker gets no further call.
func TestSlots_Deploy(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		s.enqueue(s.quickCalls(s.chore, "quick", 3000))
		s.Until(time.Minute, func() bool { return s.turns() > 100 })
		for i := range 2 {
			s.CrashSlave(i, 50*time.Millisecond)
			s.install(i, "bbbbbbbbbbbb")
		}
		deployed := s.Now()
		require.NoError(s.t, s.breaches(true))

		newInSlots := 0
		for _, id := range s.submitted {
			run := s.runsOf(id)[0]
			if run.build == "aaaaaaaaaaaa" {
				require.Less(s.t, run.began.Sub(deployed), warmcall.MaxSlotAge, id)
			} else if s.ended[id].Placed.Slot != "" {
				newInSlots++
			}
		}
		require.Positive(s.t, newInSlots)
	})
}

// The launcher's open slots may outlast a quick restart of their slave, which may have brought a new build.
func TestSlots_TakeNoCallAfterTheSlavesReturn(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		s.enqueue(s.quickCalls(s.chore, "quick", 3000))
		s.Until(time.Minute, func() bool { return s.turns() > 100 })
		older := map[offer.TaskID]bool{}
		for _, life := range s.slots {
			older[life.task.ID] = true
		}
		for _, p := range s.workers {
			p.worker.(executorhost.Rejoiner).Rejoined()
		}
		returned := s.Now()
		require.NoError(s.t, s.breaches(true))

		laterTurns := 0
		for _, id := range s.submitted {
			at := s.ended[id].Placed
			if older[at.Slot] {
				require.False(s.t, s.runsOf(id)[0].began.After(returned), id)
			} else if at.Turn > 1 {
				laterTurns++
			}
		}
		require.Positive(s.t, laterTurns, "slots come back")
	})
}

// A worker of release 14 labels nothing.
func TestSlots_NoneForAnOlderWorker(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		s.onStatus = func(st *offer.Status) bool {
			st.Labels = nil
			return true
		}
		s.enqueue(s.quickCalls(s.chore, "quick", 100))
		require.NoError(s.t, s.breaches(true))
		require.Empty(s.t, s.slots)
	})
}

// An operator's kill of a slot is that of its one call, which is repeated like any killed task.
func TestSlots_OperatorsKillHitsOneCall(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		slow := s.amidBacklog(s.chore, "slow", 5*time.Second)
		require.NoError(s.t, s.world.Operate(message.Operate{Verb: message.VerbKill, Framework: s.l[0].Session().ID(), Task: offer.TaskID(slow.Slot)}))

		require.NoError(s.t, s.breaches(true, "slow"))
		require.NoError(s.t, s.wait(0, "slow").Err())
		require.Len(s.t, s.runsOf("slow"), 2)
	})
}
